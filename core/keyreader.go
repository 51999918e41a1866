package core

import (
	"context"
	"errors"

	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/keys"
	"github.com/grove-coordination/grove/core/internal/keywait"
	"github.com/grove-coordination/grove/core/internal/revisions"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
)

var _ sdk.KeyReader = (*Node)(nil)

// ReadKeys implements sdk.KeyReader.
func (n *Node) ReadKeys(ctx context.Context, root sdk.KeyRoot, revision int64, txn *sdk.KeyTxn) (*sdk.KeyResult, error) {
	if err := n.mayAnswer(ctx, needData); err != nil {
		return nil, err
	}
	return n.keys.read(ctx, keyRead{root: root, revision: revision, txn: txn})
}

// KeyEvents implements sdk.KeyReader.
func (n *Node) KeyEvents(ctx context.Context, root sdk.KeyRoot, span sdk.KeySpan, from int64) (sdk.KeyEvents, error) {
	if err := n.mayAnswer(ctx, needData); err != nil {
		return sdk.KeyEvents{}, err
	}
	return n.revisions.Events(ctx, root, span, from)
}

// KeyEventPage implements sdk.KeyEventPager.
func (n *Node) KeyEventPage(ctx context.Context, root sdk.KeyRoot, span sdk.KeySpan, from, offset int64) (sdk.KeyEventPage, error) {
	if err := n.mayAnswer(ctx, needData); err != nil {
		return sdk.KeyEventPage{}, err
	}
	return n.revisions.EventPage(ctx, root, span, from, offset)
}

// KeyStatus implements sdk.KeyReader.
func (n *Node) KeyStatus(ctx context.Context, root sdk.KeyRoot) (sdk.KeyStatus, error) {
	if err := n.mayAnswer(ctx, needAccounts); err != nil {
		return sdk.KeyStatus{}, err
	}
	return n.keys.status(root)
}

// keyReader reads the keys of counted subtrees.
type keyReader struct {
	store     *store.Store
	revisions *revisions.Archive
	memory    *memoryGuard
	waits     keywait.Table
	turn      chan struct{} // held by the one large read that has an image: the tree frees no deleted node while images overlap
}

func newKeyReader(s *store.Store, earlier *revisions.Archive, memory *memoryGuard) *keyReader {
	return &keyReader{store: s, revisions: earlier, memory: memory, turn: make(chan struct{}, 1)}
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
	status.Floor, status.HistoryBytes = r.revisions.Status(root, status.Revision)
	status.Zxid, status.Evaluates, status.Accounts = state.Zxid, state.Level.Has(feature.Keys), state.Accounts.Version()
	status.FeatureLevel = int(state.Level)
	return status, nil
}

// keyRead is one call of ReadKeys or GetKeys.
type keyRead struct {
	root     sdk.KeyRoot
	revision int64
	txn      *sdk.KeyTxn
	earlier  *revisions.Reading // nil if the call names no revision
	memory   resultMemory
	client   *keyGet // nil if the call ignores roles and ACLs
}

func (r *keyReader) read(ctx context.Context, call keyRead) (result *sdk.KeyResult, err error) {
	if !call.txn.Valid() {
		return nil, sdk.CodeBadArguments
	}
	meter := budget.MeterOf(ctx)
	meter.Limit(r.memory.maxRead())
	call.memory.meter = meter
	if call.revision > 0 || namesRevision(call.txn) {
		call.earlier = r.revisions.Read(call.root, call.txn)
		call.earlier.Meter, call.earlier.CheckData = meter, call.memory.checkLimit
		defer call.earlier.Close()
	}
	for attempt := 0; ; attempt++ {
		if result, err = nil, nil; attempt < 2 { // the first may have to load events; after that, there are too many
			result, err = r.readSmall(&call)
		}
		if result == nil && err == nil {
			result, err = r.readLarge(ctx, &call)
		}
		if call.earlier != nil {
			err = call.earlier.Finish(ctx, result, err)
		}
		if err == nil {
			err = call.memory.Reserve(0, valueBytes(result)) // the reply copies them
		}
		if err == nil {
			return result, nil
		} else if !errors.Is(err, revisions.ErrAgain) {
			return nil, err
		}
		if err := call.memory.discard(); err != nil {
			return nil, err
		}
	}
}

func namesRevision(txn *sdk.KeyTxn) bool {
	for step := range txn.Steps {
		if step.Query.Revision > 0 {
			return true
		}
	}
	return false
}

// readSmall evaluates a transaction while it holds the state. It returns nothing if that would hold up the writes.
func (r *keyReader) readSmall(call *keyRead) (*sdk.KeyResult, error) {
	state, lock := r.store.Shared()
	lock.RLock()
	defer lock.RUnlock()
	if err := call.authorize(state); err != nil {
		return nil, err
	}
	view := tree.Keys(state.Tree, call.root)
	if view == nil {
		return nil, sdk.CodeNoNode
	}
	if call.visits(view) > smallRead {
		return nil, nil
	}
	if call.earlier != nil {
		call.earlier.BeginLocked(view.Revision())
	}
	return call.evaluate(view, state.Zxid, state)
}

// readLarge evaluates a transaction in an image, while the writes continue.
func (r *keyReader) readLarge(ctx context.Context, call *keyRead) (*sdk.KeyResult, error) {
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
		if view := tree.Keys(m.Tree, call.root); view != nil {
			if image, zxid = view.Capture(lock.RLocker()), m.Zxid; call.earlier != nil {
				call.earlier.Begin(ctx, view.Revision())
			}
		}
	})
	if image == nil {
		return nil, sdk.CodeNoNode
	}
	defer r.store.Update(func(*fsm.Machine) { image.Release() })
	if err := store.Get(r.store, call.authorize); err != nil {
		return nil, err
	}
	return call.evaluate(image, zxid, nil)
}

// authorize checks the rights of the client, if the call has a client. The caller holds the state.
func (c *keyRead) authorize(s *fsm.State) error {
	if c.client == nil {
		return nil
	}
	return c.client.authorize(s)
}

// visits returns about how many keys the call visits at most. ACLs may hide any number of keys before a limit is reached.
func (c *keyRead) visits(view keys.View) int64 {
	if c.client == nil {
		return keys.Visits(view, c.txn)
	}
	return keys.Visits(view, &sdk.KeyTxn{Then: []sdk.KeyStep{{Span: c.client.Span}}})
}

// evaluate evaluates the transaction at its revision, or with 0 at that of the newest view. Held is the state if the
// caller holds it.
func (c *keyRead) evaluate(newest keys.View, zxid int64, held *fsm.State) (result *sdk.KeyResult, err error) {
	view, options := c.client.filter(newest, held), keys.Options{Memory: &c.memory}
	if earlier := c.earlier; earlier != nil {
		options.Older = func(revision int64) (keys.View, error) {
			older, err := earlier.At(newest, revision)
			return c.client.filter(older, held), err
		}
	}
	if c.revision > newest.Revision() {
		err = sdk.CodeFuture
	} else if c.revision > 0 && c.revision < newest.Revision() {
		view, err = options.Older(c.revision)
	}
	if err == nil {
		result, _, err = keys.Evaluate(view, c.txn, options)
	}
	if err == nil {
		result.Zxid = zxid
	}
	return result, err
}
