package replica

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/cluster"
)

// inBubble runs a test of nodes on virtual time.
func inBubble(t *testing.T, size int, tune func(*Config), test func(t *testing.T, c *testNodes)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(t, startNodes(t, size, tune)) })
}

// A single node leads at once, tells its status, and after a restart has all records again before it hears that it leads.
func TestSingleNode(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		n := c.nodes[0]
		for i := range 1000 {
			n.propose(t, fmt.Sprint(i))
		}
		c.same()
		if s := n.log.Status(); s.ID != "n1" || s.Role != "leader" || s.Leader != "n1" || len(s.Members) != 1 || s.AppliedIndex < 2 || s.FreeBytes == 0 {
			t.Errorf("status %+v", s)
		}
		log := n.log
		c.stop(n)
		if err := log.Propose(nil); !errors.Is(err, ErrNoLeader) {
			t.Errorf("propose after Close: %v, want ErrNoLeader", err)
		}
		if want := []string{"lead", "records may be lost", "no leader"}; !slices.Equal(n.calls, want) {
			t.Errorf("the machine was told %q, want %q", n.calls, want)
		}
		c.start(n)
		for len(read(n.testMachine, func() []string { return n.calls })) == 0 {
			time.Sleep(time.Millisecond)
		}
		if got := n.state(); len(got) != 1000 || got[999] != "999" {
			t.Errorf("the node leads with %d of 1000 records", len(got))
		}
	})
}

// Records that all nodes propose at once are applied in one order everywhere, those of one node in its order, and packed
// into few entries.
func TestEveryNodeAppliesInOneOrder(t *testing.T) {
	t.Parallel()
	const each = 5000
	inBubble(t, 3, func(c *Config) { c.MaxEntry = 4 << 10 }, func(t *testing.T, c *testNodes) {
		for _, n := range c.nodes {
			go func() {
				for i := range each {
					n.propose(t, fmt.Sprintf("%s %d", n.cfg.ID, i))
				}
			}()
		}
		next := make(map[string]int)
		for _, r := range c.same() {
			id, number, _ := strings.Cut(r, " ")
			if number != fmt.Sprint(next[id]) {
				t.Fatalf("record %s of %s was applied where %d belongs", number, id, next[id])
			}
			next[id]++
		}
		if len(next) != 3 || next["n1"] != each {
			t.Errorf("applied %v, want %d of each", next, each)
		}
		if entries := len(c.nodes[0].entries); entries > 3*each/10 {
			t.Errorf("%d records in %d entries", 3*each, entries)
		}
	})
}

func TestLargeRecords(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(c *Config) { c.MaxEntry, c.SegmentSize = 1<<10, 8<<20 }, func(t *testing.T, c *testNodes) {
		_, followers := c.leader()
		large := strings.Repeat("x", 3<<20)
		followers[0].propose(t, "small", large, "after")
		if got := c.same(); !slices.Equal(got, []string{"small", large, "after"}) {
			t.Errorf("%d records, want the three that were proposed", len(got))
		}
		if err := followers[0].log.Propose(make([]byte, batch.MaxLargeRecord+1)); !errors.Is(err, ErrTooLarge) {
			t.Errorf("a record above MaxLargeRecord: %v, want ErrTooLarge", err)
		}
	})
}

// The disk writes the next entry while the machine is busy with the last one.
func TestDiskWorksWhileTheMachineIsBusy(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		n, busy := c.nodes[0], make(chan struct{})
		read(n.testMachine, func() bool { n.onApply = func(Entry) { <-busy }; return true })
		n.propose(t, "takes long")
		synctest.Wait()
		before, _ := n.log.store.LastIndex()
		n.propose(t, "is written meanwhile")
		synctest.Wait()
		if last, err := n.log.store.LastIndex(); last != before+1 || err != nil {
			t.Errorf("the log ends with entry %d (%v), want %d", last, err, before+1)
		}
		close(busy)
		c.same()
	})
}

// Only the leader of a term gets a record in with ProposeIn, and its loss is not reported.
func TestProposeIn(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		term := leader.log.Status().Term
		for what, err := range map[string]error{
			"a follower":     followers[0].log.ProposeIn(term, []byte("x")),
			"an older term":  leader.log.ProposeIn(term-1, []byte("x")),
			"a term to come": leader.log.ProposeIn(term+1, []byte("x")),
		} {
			if !errors.Is(err, ErrNoLeader) {
				t.Errorf("%s: %v, want ErrNoLeader", what, err)
			}
		}
		if err := leader.log.ProposeIn(term, []byte("decided")); err != nil {
			t.Fatal(err)
		}
		if got := c.same(); !slices.Equal(got, []string{"decided"}) {
			t.Errorf("records %q", got)
		}
		c.kill(leader)
		if slices.Contains(leader.calls, "records may be lost") {
			t.Errorf("the machine was told %q", leader.calls)
		}
	})
}

// The reports of a node reach the machine of the leader, with the node's id.
func TestReports(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		leader, _ := c.leader()
		for _, n := range c.nodes {
			if !n.log.Report([]byte("hello")) {
				t.Errorf("%s could not report", n.cfg.ID)
			}
		}
		synctest.Wait()
		c.settle()
		slices.Sort(leader.reports)
		if want := []string{"n1: hello", "n2: hello", "n3: hello"}; !slices.Equal(leader.reports, want) {
			t.Errorf("reports %q, want %q", leader.reports, want)
		}
	})
}

func TestOpenNamesTheWrongSetting(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	member := func(id, addr string) cluster.Member { return cluster.Member{ID: id, Addr: addr} }
	for want, cfg := range map[string]Config{
		"node id":                        {Dir: t.TempDir()},
		"no folder":                      {ID: "n1"},
		"missing in the list of members": {ID: "n1", Dir: t.TempDir(), Members: []cluster.Member{member("n2", "127.0.0.1:1")}},
		"peer port":                      {ID: "n1", Dir: t.TempDir(), Listen: taken.Addr().String()},
		"of another member":              {ID: "n1", Dir: t.TempDir(), Members: []cluster.Member{member("n1", "a:1"), member("n2", "a:1")}},
		file:                             {ID: "n1", Dir: filepath.Join(file, "data"), Listen: "127.0.0.1:0"},
		"LeaderLeaseTimeout":             {ID: "n1", Dir: t.TempDir(), Listen: "127.0.0.1:0", LeaseTimeout: time.Second},
	} {
		cfg.Logger = discard
		if _, err := Open(cfg, new(testMachine)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

// After Open has failed, the folder and the port can be used again.
func TestFailedOpenReleasesEverything(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	cfg := Config{ID: "n1", Dir: t.TempDir(), Listener: listener, Logger: discard, LeaseTimeout: time.Second}
	if _, err := Open(cfg, new(testMachine)); err == nil {
		t.Fatal("opened with a lease that is longer than the heartbeat timeout")
	}
	cfg.Listen, cfg.Listener, cfg.LeaseTimeout = listener.Addr().String(), nil, 0
	log, err := Open(cfg, new(testMachine))
	if err != nil {
		t.Fatal(err)
	}
	if err := log.Close(); err != nil {
		t.Error(err)
	}
}

// Two goroutines that change raft's settings at the same time both get what they want.
func TestSettingsOfRaft(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		log := c.nodes[0].log
		before, done := log.raft.ReloadableConfig(), make(chan struct{})
		go func() {
			defer close(done)
			for range 2000 {
				log.raft.checkHeartbeat()
			}
		}()
		for i := range uint64(2000) {
			if err := log.raft.tune(func(r *raft.ReloadableConfig) { r.TrailingLogs = i }); err != nil {
				t.Fatal(err)
			}
			if got := log.raft.ReloadableConfig().TrailingLogs; got != i {
				t.Fatalf("TrailingLogs is %d, want %d", got, i)
			}
		}
		<-done
		before.TrailingLogs = 1999
		if after := log.raft.ReloadableConfig(); after != before {
			t.Errorf("in the end the settings are %+v, want %+v", after, before)
		}
	})
}
