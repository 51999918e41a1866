package revisions

import (
	"bytes"
	"errors"
	"testing"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// The tree has another value than the event was made with. A watcher gets a compaction, and never the wrong value.
func TestWrongDeferredValueCountsAsDamage(t *testing.T) {
	written := bytes.Repeat([]byte("a"), 100)
	for _, inTree := range [][]byte{written, bytes.Repeat([]byte("b"), 100)} {
		b := newBench(t, 1<<10, 0)
		b.cfg.Store, b.history.defers = store.New(feed.Limits{}), true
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
