//go:build upgrade

package upgrade

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/md5"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/sdk"
)

var storing = flag.Bool("store", false, "let the release write its missing archive in TestStoredData")

// keyRules are installed by the command of the release, so they have its defaults. Each judges the etcd keys below its name.
var keyRules = []struct{ name, kind, value string }{
	{"keys-cel", "--cel", "!has(new.debug)"},
	{"keys-schema", "--schema", `{"type": "object", "x-kubernetes-validations": [{"rule": "self.n < 5"}], "properties": {"n": {"type": "integer"}}}`},
	{"keys-builtin", "--builtin", "typed"},
	{"keys-module", "--module", ""},
}

// archiver collects the samples of a release in a directory.
type archiver struct {
	t       *testing.T
	release *version
	dir     string
}

// storeRelease lets the release write its samples, and packs them with its answers.
func storeRelease(t *testing.T, archive string) {
	if _, err := os.Stat(archive); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("%s exists, and a release writes its archive only once", archive)
	}
	release, err := buildRelease()
	must(t, err)
	a := &archiver{t: t, release: release, dir: t.TempDir()}
	a.storeAll("", sample{Level: *levelOfRelease})
	a.storeAll("encrypted-", sample{Level: 3, Encrypted: true}) // etcd's keys without logins exclude the data of later levels
	a.storeRules()
	if !t.Failed() {
		var packed bytes.Buffer
		encoder, err := zstd.NewWriter(&packed, zstd.WithEncoderLevel(zstd.SpeedBetterCompression), zstd.WithWindowSize(128<<20))
		must(t, err)
		files := tar.NewWriter(encoder)
		must(t, errors.Join(files.AddFS(os.DirFS(a.dir)), files.Close(), encoder.Close()))
		must(t, os.WriteFile(archive, packed.Bytes(), 0o644))
	}
}

// storeAll lets clients use all features of a level. It keeps the data directory before its first snapshot and with entries
// behind a snapshot, a backup, and with encryption a bucket.
func (a *archiver) storeAll(prefix string, d sample) {
	t, s, key := a.t, newEtcdServer(a.t, "n1"), filepath.Join(a.dir, "key")
	d.Settings = []string{spaceStreams}
	s.settings = append(s.settings, d.Settings...)
	var keyFlags []string
	if d.Encrypted {
		s.command(a.release, "key", "new", key)
		s.settings, keyFlags = append(s.settings, "--data.key_file="+key), []string{"--key-file", key}
	}
	s.start(a.release)
	c := openSessions(t, s, a.release, a.release, a.release.smallValidator())
	goOn, user := d.useLevel(s)
	workers := []*subscriber{subscribe(s, 1)}
	d.Consumers = map[string]string{workers[0].config.Durable: ""}
	if user != "" {
		workers = append(workers, subscribe(s, 1, nats.UserInfo(user, passwordOf(user))))
		d.Consumers[workers[1].config.Durable] = user
	}
	round := func() {
		c.writeMore()
		goOn()
		for _, w := range workers {
			w.leaveUnread(s)
		}
		c.awaitShortLeases()
	}
	round()
	s.crash()
	if !d.Encrypted {
		a.keep(prefix+"log", s.Dir, d)
	}

	s.takeSnapshot(a.release)
	snapshots, stopUpload := s.snapshots(), func() string { return "" }
	for _, w := range workers {
		w.read(s)
	}
	if d.Encrypted {
		stopUpload = s.followToBucket(keyFlags...)
	}
	round()
	restored, backup := d, filepath.Join(t.TempDir(), "backup")
	restored.Restore = true
	c.awaitSavedConsumers()
	s.command(a.release, append([]string{"backup", "save", backup}, keyFlags...)...)
	bucket := stopUpload()
	s.crash()
	if !slices.Equal(s.snapshots(), snapshots) {
		t.Fatal("the log has no entries behind the snapshot")
	}
	a.keep(prefix+"directory", s.Dir, d)
	a.keep(prefix+"backup", backup, restored)
	if bucket != "" {
		a.keep(prefix+"bucket", bucket, restored)
	}
}

// useLevel stores the data of the sample's level. It returns a function that stores more, and an account with a stream.
func (d *sample) useLevel(s *server) (goOn func(), user string) {
	if d.Level == 3 {
		data := writeLevel3(s)
		installKeyRules(s)
		return func() { data.goOn(s) }, ""
	}
	data := writeLevel8(s)
	return func() {
		data.goOn(s)
		shop := data.below.shop
		d.Tokens = map[string]string{
			"reader": shop.reader, "limited": shop.limited, "revoked": shop.revoked, "service": data.token, "own": data.own, "given": data.given,
		}
		d.Lock = data.team.lock
	}, "team"
}

func installKeyRules(s *server) {
	for _, rule := range keyRules {
		file := filepath.Join(s.t.TempDir(), "schema.json")
		switch rule.kind {
		case "--schema":
			must(s.t, os.WriteFile(file, []byte(rule.value), 0o600))
			rule.value = file
		case "--module":
			rule.value = s.version.smallValidator()
		}
		s.command(s.version, "validator", "install", rule.name, "--path", "/etcd/"+rule.name+"/**", rule.kind, rule.value, "--allow-weak")
	}
}

// storeRules keeps a data directory with the rules of TestLevel4Verdicts, except its large module, and with full histories.
func (a *archiver) storeRules() {
	d := sample{Level: *levelOfRelease, Rules: true, Settings: []string{"--nats.enabled=false"}}
	s := newServer(a.t, "n1", d.Settings...)
	s.start(a.release)
	s.awaitReleaseLevel()
	storeRules(s)
	fillHistories(s)
	s.crash()
	s.takeSnapshot(a.release)
	must(a.t, do(a.t, s.dial(super), put(fullHistories[0], "behind the snapshot", 0)))
	s.crash()
	a.keep("rules", s.Dir, d)
}

// keep copies a sample into the archive, with the answers that the release gives for a second copy.
func (a *archiver) keep(name, source string, d sample) {
	t, scratch := a.t, a.t.TempDir()
	run(t, a.dir, "cp", "-a", "--sparse=always", source, name)
	run(t, a.dir, "find", name, "(", "-type", "s", "-o", "-path", "*/wasm-cache*", ")", "-delete") // sockets, and code for this machine
	run(t, a.dir, "cp", "-a", "--sparse=always", name, scratch)
	if d.Encrypted {
		run(t, a.dir, "cp", "-a", "key", scratch)
	}
	s := d.open(t, a.release, scratch, name)
	d.Written, d.Reads, d.Messages, d.Writes = time.Now(), d.read(s), d.consume(s), d.write(s)
	s.Kill()
	text, err := json.MarshalIndent(d, "", " ")
	must(t, errors.Join(err, os.WriteFile(filepath.Join(a.dir, name+".json"), text, 0o600)))
}

// crash kills the server, and waits until its frontends have ended too.
func (s *server) crash() {
	s.t.Helper()
	time.Sleep(time.Second) // NATS saves the offset of a consumer in the background, and does not tell when

	children, _ := exec.Command("pgrep", "-P", fmt.Sprint(s.Pid())).Output() // it fails if there are none
	s.Kill()
	for pid := range strings.FieldsSeq(string(children)) {
		eventually(s.t, "the frontends end", func() bool {
			state, err := os.ReadFile("/proc/" + pid + "/stat")
			return err != nil || bytes.Contains(state, []byte(") Z "))
		})
	}
}

// takeSnapshot starts a stopped server, which then has a snapshot and takes no further one.
func (s *server) takeSnapshot(v *version) {
	s.start(v, "--snapshot.entries=20", "--snapshot.interval=1s", "--nats.enabled=false")
	s.awaitSnapshots()
	s.restart(v)
}

// writeMore adds the records that openSessions lacks, and changes what it has created.
func (c *clients) writeMore() {
	c.rounds++
	t, guest := c.t, c.server.dial()
	catchUp(t, c.bob)
	must(t, set(t, c.bob, "/config/app", fmt.Appendf(nil, `{"round": %d}`, c.rounds), sdk.AnyVersion))
	for _, mode := range []sdk.CreateMode{sdk.ModePersistentSequential, sdk.ModeEphemeralSequential} {
		must(t, errorOf(c.bob.Create(t.Context(), "/queue/job-", nil, mode, nil)))
		must(t, errorOf(guest.Create(t.Context(), "/queue/job-", []byte{}, mode, nil)))
	}
	must(t, errorOf(c.bob.Create(t.Context(), fmt.Sprint("/a.b %2F 配置 ", c.rounds), nil, sdk.ModePersistent, nil)))
	must(t, errorOf(c.bob.SetACL(t.Context(), "/empty", sdk.OpenACL(), sdk.AnyVersion)))
	_ = errorOf(c.bob.Set(t.Context(), "/multi", nil, 99)) // the log can have requests that fail
	must(t, guest.Close())
}

// awaitShortLeases waits until the leases with a random ID have ended, so that the tree stays the same.
func (c *clients) awaitShortLeases() {
	eventually(c.t, "the short leases end", func() bool {
		names, _, _ := c.super.Children(c.t.Context(), sdk.LeasesRoot) // the node goes with the last lease
		return !slices.ContainsFunc(names, func(name string) bool { return errorOf(strconv.ParseUint(name, 16, 16)) != nil })
	})
}

// leaveUnread makes a change, and waits until the stream has it.
func (r *subscriber) leaveUnread(s *server) {
	r.write(s)
	s.askNATS("has the change", func(ctx context.Context, _ *nats.Conn, stream jetstream.Stream) error {
		last, err := stream.GetLastMsgForSubject(ctx, r.config.FilterSubject)
		if err == nil && string(last.Data) != fmt.Sprint(len(r.handled)) {
			return fmt.Errorf("the last change is %s", last.Data)
		}
		return err
	}, r.login...)
}

// followToBucket starts a continuous backup. The function that it returns stops the backup after the latest write, and returns a
// directory with the objects.
func (s *server) followToBucket(flags ...string) (stop func() string) {
	t, dir := s.t, s.t.TempDir()
	store := httptest.NewServer(objectStore(dir))
	t.Cleanup(store.Close)
	follow := exec.CommandContext(t.Context(), s.version.grove(), append([]string{
		"backup", "follow", "s3://backups/grove", "--server=" + s.ZooKeeper, "--admin=" + s.Admin, "--auth=" + string(super.Secret)}, flags...)...)
	follow.Stderr, follow.Env = os.Stderr, []string{"HOME=" + t.TempDir(), "AWS_ENDPOINT_URL=" + store.URL, "AWS_REGION=here",
		"AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test", "AWS_EC2_METADATA_DISABLED=true"}
	must(t, follow.Start())
	objects := filepath.Join(dir, "backups", "grove")
	await := func(what string, args ...string) {
		succeeds(t, what, func(context.Context) error { return errorOf(s.try(s.version, slices.Concat(args, flags)...)) })
	}
	await("the bucket has a base", "backup", "verify", objects)
	return func() string {
		stat, err := s.dial().Set(t.Context(), "/multi", nil, sdk.AnyVersion)
		must(t, err)
		await("the bucket has the last write", "backup", "restore", objects, "--until", fmt.Sprintf("%#x", stat.Mzxid), "--data", t.TempDir())
		must(t, errors.Join(follow.Process.Signal(syscall.SIGTERM), follow.Wait()))
		return objects
	}
}

// objectStore keeps objects as the files of a directory. It knows the requests of S3 that a small continuous backup makes.
type objectStore string

// ServeHTTP implements http.Handler.
func (dir objectStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := filepath.Join(string(dir), filepath.Clean(r.URL.Path))
	tag := func(data []byte) string { return fmt.Sprintf(`"%x"`, md5.Sum(data)) }
	switch data, missing := os.ReadFile(name); {
	case r.Method == http.MethodPut:
		data, err := io.ReadAll(r.Body)
		if errors.Join(err, os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, data, 0o600)) != nil {
			w.WriteHeader(http.StatusInternalServerError)
		}
		w.Header().Set("ETag", tag(data))
	case r.Method == http.MethodDelete:
		_ = os.Remove(name) // S3 does not mind a missing object
		w.WriteHeader(http.StatusNoContent)
	case r.URL.Query().Has("list-type"):
		prefix := r.URL.Query().Get("prefix")
		entries, _ := os.ReadDir(filepath.Join(name, prefix)) // a prefix may have no objects
		fmt.Fprint(w, "<ListBucketResult>")
		for _, entry := range entries {
			if data, err := os.ReadFile(filepath.Join(name, prefix, entry.Name())); err == nil {
				fmt.Fprintf(w, "<Contents><Key>%s%s</Key><Size>%d</Size><ETag>%s</ETag><LastModified>%s</LastModified></Contents>",
					prefix, entry.Name(), len(data), tag(data), time.Now().UTC().Format(time.RFC3339))
			}
		}
		fmt.Fprint(w, "</ListBucketResult>")
	case missing != nil:
		http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
	default:
		w.Header().Set("ETag", tag(data))
		http.ServeContent(w, r, "", time.Now(), bytes.NewReader(data))
	}
}
