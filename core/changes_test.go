package core

import (
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/sdk"
)

// withFiles returns the configuration of a single node whose change log has little room in memory, and much on disk.
func withFiles(t *testing.T) Config {
	return Config{ID: "n1", Dir: t.TempDir(), Feed: feed.Limits{Bytes: 4 << 10, Details: true}, FeedDiskBytes: 1 << 20}
}

// reopen closes a node, and opens its folder again.
func reopen(t *testing.T, n *Node, cfg Config) *Node {
	t.Helper()
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	return openNode(t, cfg)
}

// saveSnapshot makes a node write a snapshot, from which its next start begins.
func saveSnapshot(t *testing.T, n *Node) {
	t.Helper()
	synctest.Wait()
	if err := n.log.log.(*replica.Log).Snapshot(); err != nil {
		t.Fatal(err)
	}
}

// fill makes a node, and changes it many times. It returns the zxid before.
func fill(t *testing.T, n *Node, path string, changes int) int64 {
	t.Helper()
	c, before := openClient(t, n, sdk.Login{}), n.store.Zxid()
	c.must(create(path, ""))
	for i := range changes - 1 {
		c.must(set(path, fmt.Sprint(i, strings.Repeat(" value", 40))))
	}
	synctest.Wait()
	return before
}

// readAll returns the transactions with changes that a reader gets, up to the present. Without identities it may read all.
func readAll(t *testing.T, n *Node, want sdk.Following, who ...sdk.Identity) (all []sdk.Transaction, err error) {
	t.Helper()
	var changes sdk.Feed
	if who == nil {
		changes, err = n.Follow(t.Context(), want)
	} else {
		changes, err = n.FollowAs(t.Context(), who, want)
	}
	status, _ := n.Status(t.Context())
	for got, reached := make([]sdk.Transaction, 7), want.From; err == nil && reached < status.Last; {
		var count int
		count, err = changes.Next(within(t), got)
		for _, txn := range got[:count] {
			if reached = txn.Zxid; len(txn.Changes) > 0 {
				all = append(all, txn)
			}
		}
	}
	return all, err
}

func mustReadAll(t *testing.T, n *Node, want sdk.Following, who ...sdk.Identity) []sdk.Transaction {
	t.Helper()
	all, err := readAll(t, n, want, who...)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func floorOf(t *testing.T, n *Node) int64 {
	status, _ := n.Status(t.Context())
	return status.Floor
}

// wantGap fails unless a reader from a zxid learns the floor of the status.
func wantGap(t *testing.T, n *Node, from int64) {
	t.Helper()
	_, err := readAll(t, n, sdk.Following{From: from})
	if gap, ok := errors.AsType[*sdk.CompactedError](err); !ok || gap.Floor != floorOf(t, n) {
		t.Fatalf("a reader from %#x gets %v, and the floor is %#x", from, err, floorOf(t, n))
	}
}

// A reader lingers when it has all changes, and not at the end of each block in the files.
func TestReaderOfTheFilesDoesNotLinger(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, withFiles(t))
		from, began := fill(t, n, "/a", 200), time.Now()
		if all := mustReadAll(t, n, sdk.Following{From: from, Linger: time.Second}); len(all) != 200 || time.Since(began) >= time.Second {
			t.Errorf("%d changes take %v", len(all), time.Since(began))
		}
	})
}

// Readers get the same from the files as from memory: with filters, details and logins, and after restarts with and
// without a snapshot.
func TestFilesGiveWhatMemoryGives(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := withFiles(t)
		cfg.Feed.Bytes = 1 << 20
		n := openNode(t, cfg)
		c := openClient(t, n, ann)
		fill(t, n, "/a", 100)
		c.must(sdk.Op{Kind: sdk.OpCreate, Path: "/secret", Data: []byte("1"), ACL: private})
		c.must(sdk.Op{Kind: sdk.OpCreate, Path: "/null", ACL: sdk.OpenACL(), Mode: sdk.ModeEphemeral})
		c.must(sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{set("/secret", "2"), set("/null", ""), set("/a", "open")}})
		c.must(sdk.Op{Kind: sdk.OpDelete, Path: "/null", Version: sdk.AnyVersion})
		c.must(sdk.Op{Kind: sdk.OpDelete, Path: "/secret", Version: sdk.AnyVersion})
		fill(t, n, "/b", 100)
		c.must(sdk.Op{Kind: sdk.OpSetACL, Path: "/a", ACL: private, Version: sdk.AnyVersion})
		fill(t, n, "/c", 100)
		c.must(sdk.Op{Kind: sdk.OpCreate, Path: "/last", ACL: private})
		c.must(sdk.Op{Kind: sdk.OpDelete, Path: "/last", Version: sdk.AnyVersion})
		views := func() [][]sdk.Transaction {
			return [][]sdk.Transaction{
				mustReadAll(t, n, sdk.Following{}),
				mustReadAll(t, n, sdk.Following{Details: true}),
				mustReadAll(t, n, sdk.Following{Kinds: []sdk.ChangeKind{sdk.ACLChanged}}),
				mustReadAll(t, n, sdk.Following{Paths: []string{"/secret"}}),
				mustReadAll(t, n, sdk.Following{Details: true}, ann.Identities...),
				mustReadAll(t, n, sdk.Following{}, sdk.Identity{Scheme: "digest", ID: "ben:x"}),
			}
		}
		want := views()
		if sizes := []int{len(want[0]), len(want[2]), len(want[3]), len(want[5])}; !slices.Equal(sizes, []int{308, 1, 3, 204}) {
			t.Fatalf("from memory the readers get %v transactions", sizes)
		}
		cfg.Feed.Bytes = 4 << 10
		for _, start := range []string{"from the log", "from a snapshot"} {
			n = reopen(t, n, cfg)
			for i, got := range views() {
				if !reflect.DeepEqual(got, want[i]) {
					t.Errorf("after a start %s, reader %d gets other transactions: %d of %d", start, i, len(got), len(want[i]))
				}
			}
			saveSnapshot(t, n)
		}
		if floor := floorOf(t, n); floor != 0 {
			t.Errorf("the floor is %#x", floor)
		}
	})
}

// A member is away and gets the leader's snapshot. Its files continue if the snapshot's window reaches back to them.
func TestFilesAfterALeadersSnapshot(t *testing.T) {
	for missed, kept := range map[int]bool{20: true, 200: false} {
		simulate(t, func(t *testing.T) {
			cfg := Config{Feed: feed.Limits{Bytes: 32 << 10}, FeedDiskBytes: 1 << 20, SnapshotTrailing: 1}
			cfg.SegmentSize = 4 << 10 // the log gives out deleted entries of its last file
			c := openClusterWith(t, cfg)
			leader, followers := c.leader()
			away := followers[0]
			fill(t, c.nodes[leader], "/a", 150)
			c.agree()
			time.Sleep(time.Second) // raft catches up with what was applied early
			saveSnapshot(t, c.nodes[away])
			c.stop(away)
			fill(t, c.nodes[leader], "/b", missed)
			time.Sleep(time.Second)
			saveSnapshot(t, c.nodes[leader])
			cfg.ID, cfg.Dir, cfg.Members, cfg.PeerListener = c.list[away].ID, c.dirs[away], c.list, listenAt(t, c.list[away].Addr)
			c.nodes[away] = openNode(t, cfg)
			await(t, "the member has caught up", func() bool { return c.nodes[away].store.Zxid() == c.nodes[leader].store.Zxid() })
			fill(t, c.nodes[away], "/c", 150)
			if applied := c.nodes[away].Counts().Writes; applied >= int64(150+missed) {
				t.Fatalf("the member has got no snapshot: it has applied %d writes", applied)
			}
			floor := floorOf(t, c.nodes[away])
			if (floor == 0) != kept || c.nodes[away].Vitals().FeedHoles != 0 {
				t.Fatalf("after %d missed changes the floor is %#x", missed, floor)
			}
			c.agree()
			from := sdk.Following{From: floor}
			if got := mustReadAll(t, c.nodes[away], from); len(got) < 150 || !reflect.DeepEqual(got, mustReadAll(t, c.nodes[leader], from)) {
				t.Errorf("after %d missed changes the member has other changes than the leader", missed)
			}
		})
	}
}

// A reader with backpressure begins far behind the window. The writers continue at half of its pace, so it catches up.
func TestWritersShareWhatAReaderOfFilesReads(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const behind = 200
		n := openNode(t, Config{ID: "n1", Feed: feed.Limits{Bytes: 1 << 20}, FeedDiskBytes: 1 << 30})
		from := openClient(t, n, sdk.Login{}).must(create("/a", "")).Zxid
		flood(t, n, "/a", behind)
		changes, err := n.Follow(t.Context(), sdk.Following{From: from, Backpressure: true})
		must(t, err)
		defer changes.Close()
		var writer sync.WaitGroup
		defer writer.Wait()
		writer.Go(func() { flood(t, n, "/a", behind) })
		c, got := openClient(t, n, sdk.Login{}), make([]sdk.Transaction, 1)
		for version := int32(1); version <= 2*behind; version++ {
			if _, err := changes.Next(within(t), got); err != nil || got[0].Changes[0].Version != version {
				t.Fatalf("instead of version %d: %v", version, err)
			}
			time.Sleep(10 * time.Millisecond)
			written := c.must(sdk.Op{Kind: sdk.OpExists, Path: "/a"}).Result.Stat.Version - behind
			if version == behind*3/4 && (written < behind/4 || written > behind*3/4) {
				t.Errorf("while the reader took %d changes, the writer made %d", version, written)
			}
		}
	})
}

// BenchmarkFollowFiles measures a change that a reader gets from the files, after a restart.
func BenchmarkFollowFiles(b *testing.B) {
	const changes = 200_000
	cfg := Config{ID: "n1", Dir: b.TempDir(), Feed: feed.Limits{Bytes: 1 << 20}, FeedDiskBytes: 1 << 30}
	n, err := Open(cfg)
	for err == nil && n.leadership.NotServing() != nil {
		<-time.After(time.Millisecond)
	}
	s, _ := n.Open(b.Context(), sdk.Login{Timeout: time.Minute})
	caller, ops := sdk.NewCaller(s), make([]sdk.Op, 1000)
	for i := 0; i < changes && err == nil; i += len(ops) {
		for j := range ops {
			ops[j] = create(fmt.Sprint("/node-", i+j), strings.Repeat("x", 100))
		}
		_, err = caller.CallAll(b.Context(), ops...)
	}
	if err = errors.Join(err, n.log.log.(*replica.Log).Snapshot(), n.Close()); err == nil {
		n, err = Open(cfg)
	}
	if err != nil {
		b.Fatal(err)
	}
	defer n.Close()
	status, _ := n.Status(b.Context())
	for name, kinds := range map[string][]sdk.ChangeKind{"all": nil, "acl": {sdk.ACLChanged}} {
		b.Run(name, func(b *testing.B) {
			for got := make([]sdk.Transaction, 256); b.Loop(); {
				b.StopTimer()
				runtime.GC() // drops the pages of the last round
				b.StartTimer()
				reader, err := n.Follow(b.Context(), sdk.Following{Kinds: kinds})
				if err != nil {
					b.Fatal(err)
				}
				for count := 0; count == 0 || got[count-1].Zxid < status.Last; {
					if count, err = reader.Next(b.Context(), got); err != nil {
						b.Fatal(err)
					}
				}
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N)/changes, "ns/change")
		})
	}
}
