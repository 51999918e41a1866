package core

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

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
