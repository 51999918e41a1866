//go:build upgrade

package upgrade

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk/client"
)

// An encrypted server with accounts, a space, its rule, and etcd's users and keys changes its program back and forth. Each
// program reads them from the other's log, snapshots and encrypted backups, and replaces the other's data key. All of it
// outlasts the confirmation of the upgrade.
func TestLevel4Folder(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	s := newEncryptedServer(t, "n1", release)
	s.start(release)
	data, stream := writeLevel4(s), subscribe(s, 1)
	change := func(v *version) {
		stream.write(s)
		s.restart(v)
		data.goOn(s)
		stream.read(s)
	}
	data.goOn(s)
	change(today)
	s.settings = append(s.settings, "--snapshot.entries=20", "--snapshot.interval=1s")
	change(release)
	for _, v := range []*version{today, release, today} {
		s.awaitSnapshots()
		data.restore(s, v)
		s.command(s.version, "key", "rotate", s.keyFile())
		change(v)
		s.dropOldKeys()
	}
	s.command(today, "member", "upgrade")
	data.goOn(s)
	s.awaitSnapshots()
	change(today)
	data.keys.revoke(s)
}

// Each program writes a record of more than 16 MiB in a mixed cluster. The other one gets it as a member, and reads it from
// the writer's folder and backup.
func TestLevel4LargeRecords(t *testing.T) {
	t.Parallel()
	const size = 17 << 20
	release, today := programs(t)
	settings := []string{fmt.Sprint("--zookeeper.max_frame=", size+1024), "--cluster.compare=1h"}
	nodes := startEncrypted(t, release, settings...)
	writer := nodes[0]
	writer.awaitReleaseLevel()
	nodes[1].restart(today)
	for _, next := range []*version{today, release} {
		value := strings.Repeat(writer.version.name, size/len(writer.version.name))
		must(t, do(t, writer.dialWith(client.Config{RequestLimit: size + 1024}), put("/large", value, 0)))
		restored := writer.restoreEncrypted(next, settings...)
		writer.restart(next)
		for _, s := range append([]*server{restored}, nodes...) {
			k := s.dial()
			catchUp(t, k)
			got, _, err := k.Get(t.Context(), "/large")
			if string(got) != value {
				t.Errorf("%s with %s has %d bytes that begin with %.20q, want %.20q: %v", s.ID, s.version.name, len(got), got, value, err)
			}
		}
		restored.stop()
	}
}

// level4 remembers what clients have stored with the features of level 4.
type level4 struct {
	shop shop
	keys privateKeys
}

// writeLevel4 stores the accounts and the keys at a server that runs the release.
func writeLevel4(s *server) *level4 {
	s.awaitReleaseLevel()
	keys := writePrivateKeys(s)
	return &level4{shop: openShop(s), keys: keys}
}

// goOn checks that a server knows all that the clients have stored, and stores more.
func (d *level4) goOn(s *server) {
	s.t.Logf("round %d: %s runs %s", d.shop.rounds+1, s.ID, s.version.name)
	d.shop.goOn(s)
	d.keys.goOn(s)
	if slices.Contains(s.settings, "--data.key_file="+s.keyFile()) {
		checkEncrypted(s.t, s.Dir)
	}
}

// restore lets the clients continue at a copy of a server, which another program has restored.
func (d *level4) restore(s *server, v *version) {
	restored, copied := s.restoreEncrypted(v), *d
	copied.keys.earlier = nil // a backup has only the latest revision
	copied.goOn(restored)
	copied.keys.revoke(restored)
	restored.stop()
}

func (s *server) keyFile() string { return s.Dir + ".key" }

// newEncryptedServer returns a server with etcd's port, and with a data key that a program has made.
func newEncryptedServer(t *testing.T, id string, v *version) *server {
	s := newEtcdServer(t, id)
	s.command(v, "key", "new", s.keyFile())
	s.settings = append(s.settings, "--data.key_file="+s.keyFile())
	return s
}

// startEncrypted starts a cluster of three such servers without NATS.
func startEncrypted(t *testing.T, v *version, settings ...string) []*server {
	nodes := []*server{newEncryptedServer(t, "n1", v), newEncryptedServer(t, "n2", v), newEncryptedServer(t, "n3", v)}
	startCluster(nodes, v, append(settings, "--nats.enabled=false")...)
	return nodes
}

// dropOldKeys deletes the keys that only decrypt from the server's key file.
func (s *server) dropOldKeys() {
	text, err := os.ReadFile(s.keyFile())
	must(s.t, err)
	lines := strings.SplitAfter(string(text), "\n")
	kept := slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return strings.HasPrefix(line, "decrypt") })
	if len(kept) == len(lines) {
		s.t.Fatal("the key file has no old key")
	}
	must(s.t, os.WriteFile(s.keyFile(), []byte(strings.Join(kept, "")), 0o600))
}

// restoreEncrypted saves a running server with its own program, for its data key and for a public key. Another program
// verifies the first backup, and restores and serves the second.
func (s *server) restoreEncrypted(v *version, settings ...string) *server {
	dir, restored := s.t.TempDir(), newEncryptedServer(s.t, "n1", v)
	forKey, forPublic, identity := filepath.Join(dir, "for-key"), filepath.Join(dir, "for-public"), filepath.Join(dir, "identity")
	public := strings.TrimSpace(s.command(s.version, "key", "new", "--identity", identity))
	s.command(s.version, "backup", "save", forKey, "--key-file", s.keyFile())
	s.command(s.version, "backup", "save", forPublic, "--recipient", public)
	if errorOf(s.try(v, "backup", "verify", forKey, "--key-file", restored.keyFile())) == nil {
		s.t.Errorf("%s reads a backup with the wrong key", v.name)
	}
	s.command(v, "backup", "verify", forKey, "--key-file", s.keyFile())
	s.command(v, restoreCommand(forPublic, "--identity", identity, "--key-file", restored.keyFile(),
		"--data", restored.Dir, "--members", "n1="+restored.Peer)...)
	restored.start(v, append(settings, "--nats.enabled=false")...)
	return restored
}

// secretWord is part of the values that the clients store.
const secretWord = "confidential"

// checkEncrypted fails the test if a file in a folder shows secretWord, or if it could read nothing.
func checkEncrypted(t *testing.T, dir string) {
	read := 0
	must(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		data, _ := os.ReadFile(path) // it may be a folder, or the server has deleted it
		read += len(data)
		if bytes.Contains(data, []byte(secretWord)) {
			return fmt.Errorf("%s has clear text", path)
		}
		return nil
	}))
	if read == 0 {
		t.Fatalf("%s has no data to check", dir)
	}
}

// compareDigests waits until the members, which log at the level debug, have found their data equal. Their digests also
// cover the accounts and the leases. The first comparison may have begun before the call.
func compareDigests(t *testing.T, nodes []*server) {
	t.Helper()
	agreements := func() int { return strings.Count(nodes[0].readLog(), "all voting members have the same data") }
	before := agreements()
	eventually(t, "the members compare their data", func() bool {
		for _, s := range nodes {
			if strings.Contains(s.readLog(), "members have different data") {
				t.Fatalf("%s says that the members have different data", s.ID)
			}
		}
		return agreements() >= before+2
	})
}
