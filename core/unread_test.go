package core

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/feed/unread"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/sdk"
)

// withShortChangeLog returns the configuration of a member whose change log keeps 64 KiB.
func withShortChangeLog(t *testing.T) Config {
	return Config{
		ID: "n1", Dir: t.TempDir(), Feed: feed.Limits{Bytes: 8 << 10}, FeedDiskBytes: 64 << 10, UnreadBytes: 1 << 20,
		SnapshotTrailing: 1,
	}
}

// flood lets the team blue write until the change log has dropped all earlier changes.
func (w *teams) flood() {
	w.t.Helper()
	before := w.node.store.Zxid()
	w.root.ask(create("/apps/blue/busy", ""))
	for range 40 {
		w.root.must(set("/apps/blue/busy", strings.Repeat("x", 4<<10)))
		synctest.Wait()
	}
	await(w.t, "the change log has dropped its start", func() bool {
		status, _ := w.node.Status(within(w.t))
		return status.Floor > before
	})
}

// reopen starts the member again with a configuration.
func (w *teams) reopen(cfg Config) {
	w.t.Helper()
	w.node = reopen(w.t, w.node, cfg)
	w.root = openClient(w.t, w.node, sdk.Login{Identities: []sdk.Identity{sdk.Super}})
}

// unreadFiles returns the paths of the blocks in a data directory.
func unreadFiles(dir string) []string {
	paths, _ := filepath.Glob(filepath.Join(dir, unread.Folder, "*-*"))
	return paths
}

// hasOnDisk reports whether a file of unread changes has a text that does not compress.
func hasOnDisk(dir, text string) bool {
	for _, path := range unreadFiles(dir) {
		if content, _ := os.ReadFile(path); bytes.Contains(content, []byte(text)) {
			return true
		}
	}
	return false
}

func TestStoppedSubscriberKeepsItsChangesBeyondTheChangeLog(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := withShortChangeLog(t)
		cfg.UnreadBytes = 16 << 10 // less than the other team writes
		w := openTeamsOn(t, cfg)
		w.root.must(create("/apps/red/tea", "first"))
		p, quiet := newProcess(t, w.node, w.login("ruby"), "/"), newProcess(t, w.node, w.login("ruby"), "/apps/red/quiet")
		quiet.request.Name = "quiet"
		p.drain()
		quiet.drains("gap")
		for _, value := range []string{"a", "b", "c"} {
			w.setTea(value)
			w.flood()
		}
		saveSnapshot(t, w.node)
		w.reopen(cfg)
		w.setTea("d")

		p.node, quiet.node = w.node, w.node
		if s := p.described(); s.Pending != 4 || s.State != "" {
			t.Errorf("the list has %+v", s)
		}
		p.drains("a b c d")
		quiet.drains("")
		await(t, "the files are deleted", func() bool { return len(unreadFiles(cfg.Dir)) == 0 })
	})
}

// A subscriber that is far behind reads the files instead of memory. The test checks its changes, and not the cost.
func TestNewSubscribersFindTheirChangesInALongChangeLog(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeamsOn(t, Config{ID: "n1", Dir: t.TempDir(), Feed: feed.Default(), FeedDiskBytes: 64 << 20})
		w.root.must(create("/apps/red/tea", "first"))
		w.root.must(create("/apps/blue/busy", ""))
		for _, value := range []string{"a", "b", "c"} {
			for range 3000 {
				w.root.must(set("/apps/blue/busy", "x"))
			}
			time.Sleep(10 * time.Second)
			w.setTea(value)
		}
		for _, name := range []string{"reads", "skips"} {
			p := newProcess(t, w.node, w.login("ruby"), "/apps/red/tea")
			p.request.Name = name
			p.drains("gap first a b c")
		}
	})
}

func TestACLsOfAnotherTeamPushNoChangeOut(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := withShortChangeLog(t)
		cfg.UnreadBytes = 16 << 10
		w := openTeamsOn(t, cfg)
		w.root.must(create("/apps/red/tea", "first"))
		p := newProcess(t, w.node, w.login("ruby"), "/")
		p.drain()
		w.setTea("a")
		long := "/apps/blue/" + strings.Repeat("n", 2000)
		w.root.must(create(long, ""))
		for range 100 {
			w.root.must(sdk.Op{Kind: sdk.OpSetACL, Path: long, ACL: onlyFor("bill"), Version: sdk.AnyVersion})
			synctest.Wait()
		}
		w.flood()
		p.drains("a")
	})
}

func TestChangeWithAForgottenACLCostsNoEarlierChange(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeamsOn(t, withShortChangeLog(t))
		w.root.must(create("/apps/red/tea", "first"))
		w.root.must(create("/apps/red/door", "first"))
		p := newProcess(t, w.node, w.login("ruby"), "/apps/red")
		p.drain()
		w.setTea("a", "b")
		w.flood()
		w.root.must(set("/apps/red/door", "x"))
		for i := range 70 { // the state remembers fewer ACLs of a node
			guest := sdk.ACL{Perms: sdk.PermRead, Identity: sdk.Identity{Scheme: "ip", ID: fmt.Sprint("10.0.0.", i)}}
			w.root.must(sdk.Op{Kind: sdk.OpSetACL, Path: "/apps/red/door", ACL: append(onlyFor("ruby"), guest), Version: sdk.AnyVersion})
		}
		w.flood()
		p.gets("a b")
		p.gets("gap")
	})
}

// deleteMany deletes more nodes in a new subtree than the member has memory to list, together with other operations.
func (w *teams) deleteMany(root string, others ...sdk.Op) {
	w.t.Helper()
	w.root.must(create(root, ""))
	for i := range 140 {
		w.root.must(create(fmt.Sprint(root, "/", i, strings.Repeat("n", 32<<10)), "many"))
		synctest.Wait()
	}
	w.node.memory.spare.Store(1)
	w.root.must(sdk.Op{Kind: sdk.OpMulti, Ops: append(others, sdk.Op{Kind: sdk.OpRemoveRecursive, Path: root, Limit: 1000})})
	w.node.store.View(func(s *fsm.State) {
		if last, _ := s.Feed.At(s.Zxid); !feed.IsOmitted(last) {
			w.t.Fatalf("the change log lists %d changes of the delete", len(last.Changes))
		}
	})
}

func TestLargeDeleteCostsNoOtherUnreadChange(t *testing.T) {
	for _, source := range []string{"memory", "change log", "backlog"} {
		simulate(t, func(t *testing.T) {
			cfg := Config{ID: "n1", Dir: t.TempDir(), Feed: feed.Default(), FeedDiskBytes: 64 << 20, UnreadBytes: 16 << 20}
			if source != "memory" {
				cfg.Feed.Bytes = 1
			}
			if source == "backlog" {
				cfg.FeedDiskBytes = 64 << 10
			}
			w := openTeamsOn(t, cfg)
			w.root.must(create("/apps/red/tea", "first"))
			red, blue := newProcess(t, w.node, w.login("ruby"), "/"), newProcess(t, w.node, w.login("bill"), "/apps/blue/jobs/x")
			red.drain()
			blue.drain()
			w.setTea("a")
			w.root.must(create("/apps/blue/jobs", ""))
			w.root.must(create("/apps/blue/jobs/x", "before"))
			w.deleteMany("/apps/blue/jobs/many", set("/apps/blue/jobs/x", "omitted"))
			deleted := w.node.store.Zxid()
			w.setTea("b")
			w.root.must(set("/apps/blue/jobs/x", "after"))
			if source == "backlog" {
				w.flood()
			}
			if source != "memory" {
				saveSnapshot(t, w.node)
				w.reopen(cfg)
				red.node, blue.node = w.node, w.node
			}
			if status, _ := w.node.Status(within(t)); source != "backlog" && status.Floor != deleted {
				t.Errorf("with the delete in the %s, the status says that the change log is whole after %d, want %d", source, status.Floor, deleted)
			}
			red.drains("a b")
			blue.drains("before gap after")
		})
	}
}

func TestFollowerGetsTheChangesBeforeALargeDeleteAndThenAnError(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeamsOn(t, Config{ID: "n1", Feed: feed.Default()})
		reader, err := w.node.follow(nil, sdk.Following{From: w.node.store.Zxid(), Paths: []string{"/apps/red/tea"}})
		if err != nil {
			t.Fatal(err)
		}
		defer reader.Close()
		w.root.must(create("/apps/red/tea", "first"))
		w.deleteMany("/apps/red/many")
		batch := make([]sdk.Transaction, 256)
		if count, err := reader.Next(within(t), batch); err != nil || count != 2 || string(batch[0].Changes[0].Data) != "first" {
			t.Fatalf("the follower gets %d transactions, and %v", count, err)
		}
		_, err = reader.Next(within(t), batch)
		if compacted, ok := errors.AsType[*sdk.CompactedError](err); !ok || compacted.Floor != w.node.store.Zxid() {
			t.Errorf("at the delete, the follower gets %v", err)
		}
	})
}

func TestManySubscriptionsOfAnAccountShareALimit(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := withShortChangeLog(t)
		cfg.UnreadBytes = 8 << 10
		w := openTeamsOn(t, cfg)
		modest := newProcess(t, w.node, w.login("ruby"), "/apps/red/milk")
		modest.drains("gap")
		for i := range 40 {
			p := newProcess(t, w.node, modest.by.Who, "/apps/red/tea", fmt.Sprint("/x", i))
			p.request.Name = fmt.Sprint("n", i)
			p.drains("gap")
		}
		w.root.must(create("/apps/red/milk", "kept"))
		noise := make([]byte, 6<<10)
		rand.Read(noise)
		w.root.must(create("/apps/red/tea", string(noise)))
		w.flood()
		stored := int64(0)
		for _, path := range unreadFiles(cfg.Dir) {
			if info, err := os.Stat(path); err == nil && info.Size() > 1<<10 {
				stored += info.Size()
			}
		}
		if limit := 16 * cfg.UnreadBytes; stored > limit || stored < limit*3/4 {
			t.Errorf("the files have %d bytes, and the limit is %d", stored, limit)
		}
		modest.drains("kept")
	})
}

func TestSubscriberBeyondItsLimitGetsAGapAndTheNewestChanges(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := withShortChangeLog(t)
		cfg.UnreadBytes = 256 << 10
		w := openTeamsOn(t, cfg)
		p := subscribeToRed(w)
		for i := range 200 {
			w.setTea(fmt.Sprint(i, " ", strings.Repeat("x", 4<<10)))
			synctest.Wait()
		}
		w.flood()
		if s := p.described(); s.State != sdk.SubscriptionMissed {
			t.Errorf("the list has %+v", s)
		}
		got := p.drain()
		if kept := len(got) - 1; got[0] != "gap" || kept < 256/5 || kept > 100 {
			t.Fatalf("it gets %v", got)
		}
		for i, word := range got[1:] {
			if want := fmt.Sprint(200 - len(got) + 1 + i); word != want {
				t.Fatalf("it gets %s in place of %s: %v", word, want, got)
			}
		}
	})
}

func TestACLHidesAKeptSecret(t *testing.T) {
	for name, floodsFirst := range map[string]bool{"after the copy": true, "before the copy": false} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				cfg := withShortChangeLog(t)
				w := openTeamsOn(t, cfg)
				p := subscribeToRed(w)
				w.setTea("secret")
				if floodsFirst {
					w.flood()
				}
				w.root.must(sdk.Op{Kind: sdk.OpSetACL, Path: "/apps/red/tea", ACL: onlyFor("bill"), Version: sdk.AnyVersion})
				w.root.must(deleteOf("/apps/red/tea"))
				w.flood()
				saveSnapshot(t, w.node)
				w.reopen(cfg) // the state no longer knows the ACL
				p.node = w.node
				p.drains("acl:/apps/red/tea")
			})
		})
	}
}

func TestAgeOfTheChangeLogAlsoLimitsUnreadChanges(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := withShortChangeLog(t)
		cfg.FeedDiskAge = 10 * time.Minute
		w := openTeamsOn(t, cfg)
		p := subscribeToRed(w)
		w.setTea("hunter2")
		w.flood()
		if !hasOnDisk(cfg.Dir, "hunter2") {
			t.Fatal("the change was not kept")
		}
		time.Sleep(11 * time.Minute)
		if hasOnDisk(cfg.Dir, "hunter2") {
			t.Error("the change has outlasted the age")
		}
		w.setTea("new")
		p.drains("gap new")
	})
}

func TestDamagedFileOfUnreadChangesGivesAGapAtASingleMember(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := withShortChangeLog(t)
		w := openTeamsOn(t, cfg)
		p := subscribeToRed(w)
		w.setTea("lost")
		w.flood()
		damageFile(t, unreadFiles(cfg.Dir)[0])
		if err := VerifyChangeLog(cfg.Dir, nil, 0); err == nil {
			t.Error("the offline check finds no damage")
		}
		saveSnapshot(t, w.node)
		w.reopen(cfg)
		w.setTea("new")
		p.node = w.node
		p.drains("gap new")
		if w.node.Integrity().Found == 0 {
			t.Error("the member does not report the damage")
		}
	})
}

// damageFile changes the last byte of a file.
func damageFile(t *testing.T, path string) {
	t.Helper()
	content, err := os.ReadFile(path)
	if err == nil {
		content[len(content)-1]++
		err = os.WriteFile(path, content, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// threeMembers is a cluster with short change logs, and with the teams of openTeams.
type threeMembers struct {
	*teams // at the first member
	list   []cluster.Member
	cfgs   []Config
	nodes  []*Node
}

func openThreeMembers(t *testing.T) *threeMembers {
	listeners, list := members(t, "n1", "n2", "n3")
	c := &threeMembers{list: list, cfgs: make([]Config, 3), nodes: make([]*Node, 3)}
	for i := 2; i >= 0; i-- {
		cfg := withShortChangeLog(t)
		cfg.ID, cfg.Members, cfg.PeerListener = list[i].ID, list, listeners[i]
		c.cfgs[i] = cfg
		if i > 0 {
			c.nodes[i] = openQuiet(t, cfg)
		}
	}
	c.teams = openTeamsOn(t, c.cfgs[0])
	c.nodes[0] = c.node
	return c
}

// restart starts a member again, after change has altered its configuration, and waits until it is complete.
func (c *threeMembers) restart(i int, change func(*Config)) {
	c.t.Helper()
	time.Sleep(time.Second)
	for _, n := range c.nodes {
		_ = n.log.log.(interface{ Snapshot() error }).Snapshot() // it fails if there is nothing new
	}
	if err := c.nodes[i].Close(); err != nil {
		c.t.Fatal(err)
	}
	change(&c.cfgs[i])
	c.cfgs[i].PeerListener = listenAt(c.t, c.list[i].Addr)
	n := openNode(c.t, c.cfgs[i])
	await(c.t, n.cfg.ID+" has a vote and the unread changes", func() bool {
		status, _ := n.Status(within(c.t))
		return status.Serving && status.Role != sdk.RoleObserver && n.HasUnreadChanges()
	})
	if c.nodes[i] = n; i == 0 {
		c.node = n
		c.root = openClient(c.t, n, sdk.Login{Identities: []sdk.Identity{sdk.Super}})
	}
}

func TestUnreadChangesOutlastTheLossOfEachDisk(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openThreeMembers(t)
		p := subscribeToRed(c.teams)
		c.setTea("a")
		c.flood()
		c.root.must(sdk.Op{Kind: sdk.OpSetACL, Path: "/apps/red/tea", ACL: onlyFor("ruby"), Version: sdk.AnyVersion})
		c.setTea("private") // a snapshot has the change, but not its ACL
		for i := range c.nodes {
			c.restart(i, func(cfg *Config) { cfg.Dir = t.TempDir() })
			c.restart(i, func(*Config) {})
		}
		p.node = c.nodes[1]
		p.drains("a acl:/apps/red/tea private")
	})
}

func TestMemberFetchesWhatItsDamagedFileHad(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openThreeMembers(t)
		p := subscribeToRed(c.teams)
		c.setTea("a")
		c.flood()
		c.restart(0, func(cfg *Config) { damageFile(t, unreadFiles(cfg.Dir)[0]) })
		p.node = c.node
		p.drains("a")
	})
}

func TestSecretGoesWhenEachMemberStartsOnceWithoutFiles(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openThreeMembers(t)
		p := subscribeToRed(c.teams)
		c.setTea("hunter2")
		c.flood()
		for i := range c.nodes {
			if !hasOnDisk(c.cfgs[i].Dir, "hunter2") {
				t.Fatalf("member %d has not kept the change", i)
			}
			c.restart(i, func(cfg *Config) { cfg.FeedDiskBytes = 0 })
			c.restart(i, func(cfg *Config) { cfg.FeedDiskBytes = 64 << 10 })
		}
		time.Sleep(time.Minute)
		for i := range c.nodes {
			if hasOnDisk(c.cfgs[i].Dir, "hunter2") {
				t.Errorf("member %d has the secret again", i)
			}
		}
		c.setTea("new")
		p.node = c.node
		p.drains("gap new")
	})
}
