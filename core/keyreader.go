package core

import (
	"context"

	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/keys"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/sdk"
)

var _ sdk.KeyReader = (*Node)(nil)

// ReadKeys implements sdk.KeyReader.
func (n *Node) ReadKeys(ctx context.Context, root sdk.KeyRoot, revision int64, txn *sdk.KeyTxn) (*sdk.KeyResult, error) {
	return n.keys.read(ctx, root, revision, txn)
}

// KeyEvents implements sdk.KeyReader.
func (n *Node) KeyEvents(_ context.Context, root sdk.KeyRoot, _ sdk.KeySpan, from int64) (sdk.KeyEvents, error) {
	status, err := n.keys.status(root)
	if err == nil && from <= status.Revision {
		return sdk.KeyEvents{}, &sdk.KeysCompactedError{Floor: status.Revision + 1}
	}
	return sdk.KeyEvents{Revision: status.Revision, Zxid: status.Zxid}, err
}

// KeyStatus implements sdk.KeyReader.
func (n *Node) KeyStatus(_ context.Context, root sdk.KeyRoot) (sdk.KeyStatus, error) {
	return n.keys.status(root)
}

// keyReader reads the keys of counted subtrees.
type keyReader struct {
	store *store.Store
	turn  chan struct{} // held by the one large read that has an image: the tree frees no deleted node while images overlap
}

func newKeyReader(s *store.Store) *keyReader {
	return &keyReader{store: s, turn: make(chan struct{}, 1)}
}

// smallRead is the number of keys that a read may visit while it holds the state.
const smallRead = 2048

func (r *keyReader) status(root sdk.KeyRoot) (sdk.KeyStatus, error) {
	state, lock := r.store.Shared()
	lock.RLock()
	defer lock.RUnlock()
	view := tree.Keys(state.Tree, root)
	if view == nil {
		return sdk.KeyStatus{}, sdk.CodeNoNode
	}
	status := view.Status()
	status.Floor, status.Zxid, status.Evaluates = status.Revision, state.Zxid, state.Level.Has(feature.Keys)
	return status, nil
}

func (r *keyReader) read(ctx context.Context, root sdk.KeyRoot, revision int64, txn *sdk.KeyTxn) (*sdk.KeyResult, error) {
	if !txn.Valid() {
		return nil, sdk.CodeBadArguments
	}
	if result, err := r.readSmall(root, revision, txn); result != nil || err != nil {
		return result, err
	}
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	var image *tree.KeyImage
	var zxid int64
	_, lock := r.store.Shared()
	r.store.Update(func(m *fsm.Machine) {
		if view := tree.Keys(m.Tree, root); view != nil {
			image, zxid = view.Capture(lock.RLocker()), m.Zxid
		}
	})
	if image == nil {
		return nil, sdk.CodeNoNode
	}
	defer r.store.Update(func(*fsm.Machine) { image.Release() })
	return evaluateAt(image, zxid, revision, txn)
}

// readSmall evaluates a transaction while it holds the state. It returns nothing if that would hold up the writes.
func (r *keyReader) readSmall(root sdk.KeyRoot, revision int64, txn *sdk.KeyTxn) (*sdk.KeyResult, error) {
	state, lock := r.store.Shared()
	lock.RLock()
	defer lock.RUnlock()
	view := tree.Keys(state.Tree, root)
	if view == nil {
		return nil, sdk.CodeNoNode
	}
	if keys.Visits(view, txn) > smallRead {
		return nil, nil
	}
	return evaluateAt(view, state.Zxid, revision, txn)
}

// evaluateAt evaluates a transaction at a revision, or with 0 at that of the newest view.
func evaluateAt(newest keys.View, zxid, revision int64, txn *sdk.KeyTxn) (result *sdk.KeyResult, err error) {
	older := func(int64) (keys.View, error) { return nil, &sdk.KeysCompactedError{Floor: newest.Revision()} }
	view := newest
	if revision > newest.Revision() {
		err = sdk.CodeFuture
	} else if revision > 0 && revision < newest.Revision() {
		view, err = older(revision)
	}
	if err == nil {
		result, _, err = keys.Evaluate(view, txn, keys.Options{Older: older})
	}
	if err == nil {
		result.Zxid = zxid
	}
	return result, err
}
