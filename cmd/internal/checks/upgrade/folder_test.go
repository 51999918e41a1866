//go:build upgrade

package upgrade

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// A server with everything in its data folder is upgraded, downgraded and upgraded again. Each program finds the same tree,
// the clients keep their sessions, and everything continues where it was. Backups of each program are restored by the other.
func TestDataFolder(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	s := newServer(t, "n1", "--snapshot.entries=20", "--snapshot.interval=1s", "--zookeeper.four_letter_words=*")
	s.settings = append(s.settings, "--cluster.clients="+s.ZooKeeper) // without it, releases differ in /zookeeper/config
	s.start(release)
	validator := release.program("size.wasm")
	if *smallModule {
		validator = release.smallValidator()
	}
	c := openSessions(t, s, release, today, validator)
	s.awaitSnapshots()
	c.goOn() // what this writes is in the log behind the snapshot
	offered := c.surface()
	for i, v := range []*version{today, release, today} {
		before, changes := tree(t, c.super), s.page("/feed?from=0")
		s.stop()
		if i == 0 {
			restoreBackup(t, s, today, release, before)
		}
		s.start(v, "--nats.enabled=false") // NATS would save its consumers in the tree during the comparison
		sameTree(t, v.name, tree(t, c.super), before)
		if got := s.page("/feed?from=0"); got != changes {
			t.Errorf("%s: the change log has %d bytes, want the same %d as before", v.name, len(got), len(changes))
		}
		s.restart(v)
		s.awaitSnapshots()
		c.goOn()
		if v == today {
			offered.missing(t, c.surface())
			c.awaitSavedConsumers()
		}
	}
	before := tree(t, c.super)
	s.stop()
	restoreBackup(t, s, release, today, before)
}

// awaitSavedConsumers waits until NATS has saved its durable consumers in the tree, so that the tree stays the same.
func (c *clients) awaitSavedConsumers() {
	c.t.Helper()
	eventually(c.t, "NATS saves its consumers", func() bool {
		for path := range tree(c.t, c.super) {
			if strings.Contains(path, "/durables/") {
				return true
			}
		}
		return false
	})
}

// awaitSnapshots writes until the server has replaced all snapshots that another program wrote.
func (s *server) awaitSnapshots() {
	s.t.Helper()
	before, k := s.snapshots(), s.dial()
	eventually(s.t, s.ID+" writes snapshots", func() bool {
		must(s.t, set(s.t, k, "/", nil, sdk.AnyVersion))
		now := s.snapshots()
		return len(now) > 0 && !slices.ContainsFunc(now, func(name string) bool { return slices.Contains(before, name) })
	})
}

// snapshots names those in the data folder.
func (s *server) snapshots() []string {
	names, _ := filepath.Glob(filepath.Join(s.Dir, "snapshots", "*"))
	return slices.DeleteFunc(names, func(name string) bool { return filepath.Ext(name) == ".tmp" })
}

// restoreBackup saves the data of a stopped server with its program and restores it with another. A server of a third
// program joins, and gets a snapshot, because the log of the restored server does not go back to its beginning.
func restoreBackup(t *testing.T, s *server, restores, joins *version, want map[string]string) {
	t.Helper()
	first, second := newServer(t, "n1", "--nats.enabled=false"), newServer(t, "n2", "--nats.enabled=false", "--cluster.observer")
	second.settings = append(second.settings, "--cluster.join="+first.Peer)
	file := filepath.Join(t.TempDir(), "backup")
	s.command(s.version, "backup", "save", file, "--data", s.Dir)
	s.command(restores, "backup", "verify", file)
	s.command(restores, "backup", "restore", file, "--data", first.Dir, "--members", "n1="+first.Peer)
	first.start(restores)
	second.start(joins)
	if len(second.snapshots()) == 0 {
		t.Errorf("n2, %s, has joined without a snapshot", joins.name)
	}
	for _, restored := range []*server{first, second} {
		got := tree(t, restored.dial(super))
		got["/zookeeper/config"] = want["/zookeeper/config"] // has other addresses
		sameTree(t, restored.ID+" of a backup by "+s.version.name, got, want)
	}
	second.stop()
	first.stop()
}
