package fsm

import (
	"bytes"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// heapGauge measures the heap when a transaction has reported a number of changes.
type heapGauge struct {
	unobserved
	left int
	heap int64
}

func (g *heapGauge) Changed(*tree.Effect) {
	g.left--
	if g.left == 0 {
		g.heap = liveHeap()
	}
}

// manyKeys in longFolder are just too many for the feed of a small server.
const manyKeys = 8200

var longFolder = "/keys/" + strings.Repeat("f", 300)

// withKeys returns a machine whose keys were made by an operation below its path, and a function that writes to it.
func withKeys(t *testing.T, limits feed.Limits, count int, each sdk.Op) (*Machine, func(sdk.Op)) {
	m := New(limits)
	m.applyRaise(feature.Level(feature.Keys))
	write := func(op sdk.Op) {
		if code := m.perform(&txn.Txn{Session: 1, Op: op}).Code; code != sdk.OK {
			t.Fatal(op.Kind, code)
		}
	}
	folder := each.Path
	write(sdk.Op{Kind: sdk.OpPut, Path: folder})
	write(sdk.Op{Kind: sdk.OpCountRevisions, Path: "/keys"})
	write(sdk.Op{Kind: sdk.OpGrantLease, Lease: 7, TTL: 5000})
	for i := range count {
		each.Path, each.Data = fmt.Sprintf("%s/%05d", folder, i), []byte("v")
		write(each)
	}
	return m, write
}

// A delete takes less memory for a node than the node did, also with a long path and during a snapshot.
func TestALargeDeleteTakesLittleMemory(t *testing.T) {
	if testing.Short() {
		t.Skip("it measures the memory of one goroutine")
	}
	leased, all := sdk.Op{Kind: sdk.OpPut, Lease: 7}, []sdk.KeyStep{{Kind: sdk.KeyDelete, Span: sdk.KeyPrefix("")}}
	for _, c := range []struct{ create, delete sdk.Op }{
		{leased, sdk.Op{Kind: sdk.OpKeys, Path: "/keys", Keys: &sdk.KeyTxn{Then: all}}},
		{leased, sdk.Op{Kind: sdk.OpRevokeLease, Lease: 7}},
		{leased, sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{{Kind: sdk.OpRemoveRecursive, Path: longFolder, Limit: 2 * manyKeys}, {Kind: sdk.OpPut, Path: "/keys/done", Data: []byte("v")}}}},
		{sdk.Op{Kind: sdk.OpCreate, Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()}, sdk.Op{Kind: sdk.OpCloseSession}},
	} {
		c.create.Path = longFolder
		m, write := withKeys(t, feed.Limits{Bytes: 1, Capacity: 1 << 20}, manyKeys, c.create)
		gauge, image := &heapGauge{left: manyKeys}, m.Tree.Capture()
		m.Observe(gauge, gauge)
		before := liveHeap()
		write(c.delete)
		image.Release()
		if each := (gauge.heap - before) / manyKeys; gauge.left > 0 || each > 50 {
			t.Errorf("%v takes %d bytes for each node, and has not reported %d", c.delete.Kind, each, gauge.left)
		}
		if m.Feed.Floor() != m.Zxid {
			t.Errorf("%v leaves the readers of the feed without a gap", c.delete.Kind)
		}
	}
}

func TestOnlyAServerWithRoomKeepsALargeDeleteInItsFeed(t *testing.T) {
	const count = 130
	each := sdk.Op{Kind: sdk.OpPut, Path: "/keys/" + strings.Repeat("f", 32<<10), Lease: 7}
	m, write := withKeys(t, feed.Limits{Bytes: 1, Capacity: 16 << 20}, count, each)
	write(sdk.Op{Kind: sdk.OpRevokeLease, Lease: 7})
	if kept, _ := m.Feed.At(m.Zxid); len(kept.Changes) != count {
		t.Errorf("the feed has %d changes", len(kept.Changes))
	}
	var saved bytes.Buffer
	_ = m.Feed.Save(&saved)
	if small, err := feed.LoadNewest(&saved, feed.Limits{Bytes: 1, Capacity: 1 << 20}); err != nil || small.Floor() != m.Zxid {
		t.Errorf("a small server does not begin after the delete: %v", err)
	}
}

// The data leaves room for the delete, but the server's memory may be in other use.
func TestALargeDeleteNeedsSpareMemoryToStayInTheFeed(t *testing.T) {
	each := sdk.Op{Kind: sdk.OpPut, Path: "/keys/" + strings.Repeat("f", 32<<10), Lease: 7}
	for spare, wantGap := range map[int64]bool{12 << 20: true, 13 << 20: false} {
		m, write := withKeys(t, feed.Limits{Bytes: 1, Capacity: 16 << 20}, 130, each)
		m.SpareMemory = spare
		write(sdk.Op{Kind: sdk.OpRevokeLease, Lease: 7})
		if gap := m.Feed.Floor() == m.Zxid; gap != wantGap {
			t.Errorf("with %d spare bytes, a gap: %t", spare, gap)
		}
	}
}

// The history measures its room in the middle of a condensed delete, and still records the right node.
func TestALargeDeleteRecordsTheNodesOfAPolicy(t *testing.T) {
	m, write := withKeys(t, feed.Limits{Bytes: 1}, 200, sdk.Op{Kind: sdk.OpPut, Path: "/keys/f", Lease: 7})
	m.applyRaise(feature.Newest)
	m.applyTrim(1 << 30)
	path := "/keys/f/00100"
	write(sdk.Op{Kind: sdk.OpPut, Path: history.PolicyPath(path), Data: []byte(`{"keep":5}`)})
	write(sdk.Op{Kind: sdk.OpRevokeLease, Lease: 7})
	if got := m.Tree.Children(history.EntriesRoot); len(got) != 1 || got[0] != history.Name(path) {
		t.Errorf("these nodes have a history: %q", got)
	}
}

// The feed outlives the ACLs that its changes have had, so these count toward its size.
func TestFormerACLsCountTowardTheFeed(t *testing.T) {
	const limit = 2 << 20
	longACL := func(team int) []sdk.ACL {
		acl := []sdk.ACL{{Perms: sdk.PermAll &^ sdk.PermRead, Identity: sdk.Anyone}}
		for i := range 200 {
			acl = append(acl, readableBy(fmt.Sprintf("%0100d:%d", i, team))...)
		}
		return acl
	}
	for name, ops := range map[string]func(acl []sdk.ACL) []sdk.Op{
		"changes of an ACL": func(acl []sdk.ACL) []sdk.Op {
			return []sdk.Op{{Kind: sdk.OpSetACL, Path: "/keys", ACL: acl, Version: sdk.AnyVersion}}
		},
		"deleted keys": func(acl []sdk.ACL) []sdk.Op {
			return []sdk.Op{
				{Kind: sdk.OpCreate, Path: "/keys/key", ACL: acl, Data: []byte("v")}, {Kind: sdk.OpDelete, Path: "/keys/key", Version: sdk.AnyVersion},
			}
		},
	} {
		m, write := withKeys(t, feed.Limits{Bytes: limit}, 0, sdk.Op{Path: "/keys"})
		before := liveHeap()
		for team := range 400 {
			for _, op := range ops(longACL(team)) {
				write(op)
			}
		}
		closings := int64(maxACLsOfPath+1) * tree.ACLBytes(longACL(0))
		if used := liveHeap() - before; used > limit+closings {
			t.Errorf("%s take %d bytes", name, used)
		}
		var oldest [1]sdk.Transaction
		if m.Feed.Continue(m.Feed.Floor(), oldest[:]); m.ACLOf(oldest[0].Zxid, 0) == nil {
			t.Errorf("after %s, the oldest change of the feed has lost its ACL", name)
		}
	}
}
