//go:build slow && unix

package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/grove-coordination/grove/sdk/shared/digest"
)

// secretKeeper tells a story in which a server with NATS is restarted with other keys, and gets a new secret each time.
type secretKeeper struct {
	*reloadable
	secrets []string // that of index i is in the node /secret and i letters x
}

// anyStatus stands for the status of the doctor, which depends on the free space of this machine.
const anyStatus = -1

// grove runs a command, checks its status and its output, and returns that.
func (k *secretKeeper) grove(status int, want string, args ...string) string {
	k.t.Helper()
	cmd := exec.CommandContext(k.ctx, "grove", args...)
	cmd.Dir, cmd.Env = k.dir, append(os.Environ(), "GROVE_TIMEOUT=2m")
	out, _ := cmd.CombinedOutput()
	if status != anyStatus && cmd.ProcessState.ExitCode() != status || !regexp.MustCompile(want).Match(out) || bytes.Contains(out, []byte("GROVE-KEY")) {
		k.t.Fatalf("grove %s: %v, want status %d and %s:\n%s\n%s", args, cmd.ProcessState, status, want, out, k.logged())
	}
	return string(out)
}

// serve runs a server with flags, writes a new secret, and checks that the tree and the stream have all secrets. Then it
// calls more, unless that is nil, with the flags of a superuser, and stops the server.
func (k *secretKeeper) serve(name string, flags []string, more func(k *secretKeeper, login ...string)) {
	k.secrets = append(k.secrets, rand.Text())
	ok := k.t.Run(name, func(t *testing.T) {
		k := &secretKeeper{&reloadable{t: t, ctx: k.ctx, dir: k.dir}, k.secrets}
		k.start(flags...)
		server := "--server=" + k.address("ZooKeeper clients")
		for i, secret := range k.secrets {
			path := "/secret" + strings.Repeat("x", i)
			if i == len(k.secrets)-1 {
				k.grove(0, path, "create", server, path, secret)
			}
			k.grove(0, secret, "get", server, path)
			k.expect(string(k.published("grove.created."+path[1:]).Data), secret)
		}
		k.awaitSnapshot(server) // this one may have begun before the secret was written
		k.awaitSnapshot(server)
		if more != nil {
			more(k, server, "--auth=super:secret")
		}
		if strings.Contains(k.logged(), "GROVE-KEY") {
			t.Error("the log has a key:\n", k.logged())
		}
	})
	if !ok {
		k.t.FailNow()
	}
}

// awaitSnapshot writes enough entries for a snapshot, and waits for a new one.
func (k *secretKeeper) awaitSnapshot(server string) {
	old := k.snapshots()
	for range 3 {
		k.grove(0, "", "set", server, "/", "more entries")
	}
	k.until("a new snapshot", func() bool {
		return slices.ContainsFunc(k.snapshots(), func(name string) bool { return !slices.Contains(old, name) })
	})
}

func (k *secretKeeper) snapshots() []string {
	names, _ := filepath.Glob(k.path("data/snapshots/*[0-9]")) // the pattern is right
	return names
}

// files returns the content of all files below a path, and the names of its folders.
func (k *secretKeeper) files(path string) map[string]string {
	files := make(map[string]string)
	k.must(filepath.WalkDir(k.path(path), func(name string, entry fs.DirEntry, err error) error {
		files[name] = ""
		if err == nil && entry.Type().IsRegular() {
			files[name], err = readSparse(name)
		}
		return err
	}))
	return files
}

// readSparse returns the content of a file, with the number of zeros in place of the empty blocks at its end. A file of
// the log has 64 MiB of those.
func readSparse(name string) (string, error) {
	file, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer file.Close()
	var content []byte
	block, empty, zeros := make([]byte, 64<<10), make([]byte, 64<<10), 0
	for {
		n, err := file.Read(block)
		switch {
		case err == io.EOF:
			return fmt.Sprintf("%s and %d zeros", content, zeros), nil
		case err != nil:
			return "", err
		case bytes.Equal(block[:n], empty):
			zeros += n
		default:
			content = append(content, make([]byte, zeros)...)
			content, zeros = append(content, block[:n]...), 0
		}
	}
}

// revealing returns the files below a path that have a secret, as it is or compressed.
func (k *secretKeeper) revealing(path string) (names []string) {
	const zstdMagic = "\x28\xb5\x2f\xfd"
	z, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	k.must(err)
	defer z.Close()
	for name, content := range k.files(path) {
		readable := bytes.NewBufferString(content)
		for _, rest, found := strings.Cut(content, zstdMagic); found; _, rest, found = strings.Cut(rest, zstdMagic) {
			k.must(z.Reset(io.MultiReader(strings.NewReader(zstdMagic), strings.NewReader(rest))))
			_, _ = readable.ReadFrom(z) // up to the first bytes that are not compressed
		}
		if slices.ContainsFunc(k.secrets, func(secret string) bool { return bytes.Contains(readable.Bytes(), []byte(secret)) }) {
			names = append(names, name)
		}
	}
	return names
}

func (k *secretKeeper) wantHidden(paths ...string) {
	k.t.Helper()
	for _, path := range paths {
		if names := k.revealing(path); names != nil {
			k.t.Errorf("these files have a secret: %s", names)
		}
	}
}

func TestNoFileRevealsASecret(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 4*hangLimit)
	defer cancel()
	k := &secretKeeper{reloadable: &reloadable{t: t, ctx: ctx, dir: t.TempDir()}}
	k.write("koanf.yaml", "data: {dir: data}\nsnapshot: {entries: 3, interval: 1s}\nauth: {super: ['digest:"+digest.Identity([]byte("super:secret")).ID+"']}\n")
	k.must(os.Mkdir(k.path("backups"), 0o700))
	save := func(name string, flags ...string) []string { return append([]string{"backup", "save", name}, flags...) }

	// Without a key, the search finds the secret in each kind of file.
	k.serve("without a key", nil, func(k *secretKeeper, login ...string) { k.grove(0, `bytes\n`, save("clear", login...)...) })
	for _, path := range []string{"data/wal", "data/snapshots", "data/nats", "clear"} {
		if k.revealing(path) == nil {
			t.Fatalf("the search finds no secret in %s", path)
		}
	}

	first := strings.Fields(k.grove(0, "encrypts", "key", "new", "keys"))[1]
	k.write("vault.pub", k.grove(0, "^age1", "key", "new", "--identity", "vault"))
	k.serve("turned on", []string{"--data.key_file=keys"}, func(k *secretKeeper, login ...string) {
		k.grove(anyStatus, "n1 with key "+first, append([]string{"doctor"}, login[0])...)
		k.grove(7, "would not be", save("backups/never", login...)...)
		k.grove(7, "would not be", append([]string{"backup", "follow", "backups/followed"}, login...)...)
		k.grove(0, "encrypted for key "+first, save("backups/first", append(login, "--key-file=keys")...)...)
		k.grove(0, "encrypted for public key age1", save("backups/public", append(login, "--recipient=@vault.pub")...)...)
		k.grove(0, `bytes\n`, save("wanted", append(login, "--clear-text")...)...)
	})
	k.wantHidden("data", "backups")

	// A wrong or missing key changes nothing.
	k.grove(0, "", "key", "new", "wrong")
	before := k.files("data")
	for _, file := range []string{"wrong", ""} {
		k.grove(1, `^grove: .*needs the key `+first+`.*\n$`, "serve", "--data.key_file="+file, "--log.level=error", "--listen.zookeeper=127.0.0.1:0",
			"--listen.http=off", "--listen.admin=off", "--listen.peer=127.0.0.1:0", "--nats.listen=127.0.0.1:0")
	}
	for _, flags := range [][]string{{"--key-file=wrong"}, nil} {
		k.grove(7, first, save("backups/never", append(flags, "--data=data")...)...)
		k.grove(7, first, append(flags, "backup", "verify", "data")...)
		k.grove(1, first, append(flags, "log", "dump", "--data=data")...)
		k.grove(7, first, append(flags, "backup", "restore", "backups/first", "--data=data/never")...)
	}
	k.grove(anyStatus, "problem +data .*"+first, "doctor", "--data=data")
	if !maps.Equal(before, k.files("data")) {
		t.Error("the data folder has changed")
	}

	// After one restart, nothing in the folder needs the old key.
	second := strings.Fields(k.grove(0, first+" only decrypts", "key", "rotate", "keys"))[1]
	k.serve("replaced", []string{"--data.key_command=cat keys"}, nil)
	k.wantHidden("data")
	k.serve("without the old key", []string{"--data.key_command=grep ^encrypt keys"}, nil)
	k.write("settings", "data: {key_file: keys}")
	k.grove(0, "encrypted for key "+second, save("backups/second", "--data=data", "--config=settings")...)
	k.grove(0, `create "/secretxxx"|set`, "log", "dump", "--data=data", "--config=settings")
	k.grove(anyStatus, "is not damaged", "doctor", "--data=data", "--config=settings")
	k.grove(0, "", "backup", "restore", "backups/first", "--data=backups/1", "--key-file=keys")
	k.grove(7, "would not be encrypted", "backup", "restore", "backups/public", "--data=backups/2", "--identity=vault")
	k.grove(0, "", "backup", "restore", "backups/public", "--data=backups/2", "--identity=vault", "--key-file=keys")
	k.grove(0, "warning: clear is not encrypted", "backup", "restore", "clear", "--data=backups/3", "--key-file=keys")
	k.wantHidden("data", "backups")
	k.grove(0, "", "backup", "restore", "backups/second", "--data=opened", "--key-file=keys", "--clear-text")
	k.grove(0, "", "snapshot", "export", "backups/2", "--zookeeper=exported", "--key-file=keys", "--clear-text")
	if k.revealing("opened") == nil || k.revealing("exported") == nil {
		t.Error("a restore has lost the secrets")
	}

	k.grove(0, "no key encrypts", "key", "off", "keys")
	k.serve("turned off", []string{"--data.key_file=keys"}, nil)
	k.serve("without the key file", nil, nil)
}
