package revisions

import (
	"bytes"
	"context"
	"encoding/binary"

	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// A deferred event lacks its new value. The next event of the key has that as its previous value, and until then the tree
// has it.

// deferredPerBlock is the part of the size of a block above which a new value is deferred. It limits how much more than the
// value a watcher reads to find it.
const deferredPerBlock = 16

// checksumOf returns what a deferred event has in place of a value.
func checksumOf(value []byte) []byte {
	return binary.BigEndian.AppendUint32(nil, blockfiles.Checksum(value))
}

// findValue returns the new value of a deferred event, or errGap. The caller must not hold the state.
func (k *Archive) findValue(ctx context.Context, root sdk.KeyRoot, h *history, e *event) ([]byte, error) {
	var newest sdk.Key
	var x extent
	k.cfg.Store.View(func(s *fsm.State) {
		if view := tree.Keys(s.Tree, root); view != nil {
			x = k.extent(root, view.Revision())
			newest, _ = view.Get(e.after.Key)
		}
	})
	if x.history != h {
		return nil, errGap
	}
	fits := func(value []byte) bool { return bytes.Equal(checksumOf(value), e.after.Data) }
	if newest.Value == e.after.Value && fits(newest.Data) {
		return newest.Data, nil
	}
	value := newest.Data
	later := scan{k, h, position{e.at.revision, e.at.part + 1}, probeOf(sdk.KeySpan{Start: e.after.Key})}
	err := later.run(ctx, x.revision, func(next *event) bool {
		if next.after.Key == e.after.Key {
			value = next.before.Data
		}
		return next.after.Key != e.after.Key
	})
	if err != nil || fits(value) {
		return value, err
	}
	k.folder.NoteDamage(blockfiles.Damagef("%s lacks a value of revision %d", k.folder.Path, e.revision()))
	k.mu.Lock()
	defer k.mu.Unlock()
	h.base = max(h.base, e.revision())
	k.arrange(h)
	return nil, errGap
}
