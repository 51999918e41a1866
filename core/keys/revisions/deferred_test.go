package revisions

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"weak"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// The tree has another value than the event was made with. A watcher gets a compaction, and never the wrong value.
func TestWrongDeferredValueCountsAsDamage(t *testing.T) {
	written := bytes.Repeat([]byte("a"), 300)
	for _, inTree := range [][]byte{written, bytes.Repeat([]byte("b"), 300)} {
		b := newBench(t, minBlock, 0)
		b.cfg.Store = store.New(feed.Limits{})
		b.roots = map[sdk.KeyRoot]*history{"/keys": b.history}
		b.cfg.Store.Update(func(m *fsm.Machine) {
			for i, op := range []sdk.Op{
				{Kind: sdk.OpCreate, Path: "/keys", ACL: sdk.OpenACL()}, {Kind: sdk.OpCountRevisions, Path: "/keys"},
				{Kind: sdk.OpCreate, Path: "/keys/a", Data: inTree, ACL: sdk.OpenACL()},
			} {
				if _, code, _ := m.Tree.Write(tree.Stamp{Zxid: int64(i + 1)}, tree.Actor{}, &op, nil); code != sdk.OK {
					t.Fatal(code)
				}
			}
		})
		b.write(written, "/a")
		got, err := b.Events(t.Context(), "/keys", sdk.KeyPrefix(""), 2)
		if bytes.Equal(inTree, written) {
			if err != nil || len(got.Events) != 1 || !bytes.Equal(got.Events[0].Key.Data, written) {
				t.Errorf("%+v, %v", got, err)
			}
		} else if _, compacted := errors.AsType[*sdk.KeysCompactedError](err); !compacted || b.Health().Damaged != 1 {
			t.Errorf("%+v, %v, %+v", got, err, b.Health())
		}
	}
}

// A client creates many keys, and later replaces them in another order. A watcher then replays the creates.
func TestReplayOfDeferredValuesHasLinearCost(t *testing.T) {
	const count, size = 600, 1100
	name := func(i int) string { return fmt.Sprintf("/%04d", i) }
	value := func(i int) []byte { return fmt.Appendf(nil, "%*d", size, i) }
	b := newBench(t, 16<<10, 0)
	b.cfg.Store = store.New(feed.Limits{})
	b.roots = map[sdk.KeyRoot]*history{"/keys": b.history}
	for i := range count {
		b.write(value(i), name(i))
	}
	for range 3000 { // about 200 blocks without a successor
		b.write(make([]byte, 500), "/other")
	}
	for i := range count {
		b.write([]byte{1}, name(i*7%count))
	}
	b.cfg.Store.Update(func(m *fsm.Machine) {
		for i, op := range []sdk.Op{{Kind: sdk.OpCreate, Path: "/keys", ACL: sdk.OpenACL()}, {Kind: sdk.OpCountRevisions, Path: "/keys"}} {
			if _, code, _ := m.Tree.Write(tree.Stamp{Zxid: int64(i + 1)}, tree.Actor{}, &op, nil); code != sdk.OK {
				t.Fatal(code)
			}
		}
		tree.PlantRevisions(m.Tree, "/keys", sdk.Revisions{Modified: b.newest.revision})
	})
	replay := func() (events, reads int64) {
		b.work = work{}
		for i := 0; i < count; {
			got, err := b.Events(t.Context(), "/keys", sdk.KeySpan{Start: name(0), End: name(count)}, int64(i+2))
			if err != nil || len(got.Events) == 0 {
				t.Fatalf("the replay ends at key %d: %v", i, err)
			}
			for _, e := range got.Events[:min(len(got.Events), count-i)] {
				if e.Key.Key != name(i) || !bytes.Equal(e.Key.Data, value(i)) {
					t.Fatalf("event %d has another key or value", i)
				}
				i++
			}
		}
		return b.work.events.Load(), b.work.blocks.Load() + b.work.leaves.Load()
	}
	if events, _ := replay(); events > 10*count {
		t.Errorf("without an index, the replay decodes %d events", events)
	}
	b.settle()
	for _, block := range b.history.blocks {
		block.shared = weak.Pointer[page]{}
	}
	if events, reads := replay(); events > 10*count || reads > 40*count {
		t.Errorf("the replay decodes %d events, and looks at %d blocks and leaves", events, reads)
	}
}
