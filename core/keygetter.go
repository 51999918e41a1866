package core

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/keys"
	"github.com/grove-coordination/grove/core/internal/keywait"
	"github.com/grove-coordination/grove/sdk"
)

var _ sdk.KeyGetter = (*Node)(nil)

// GetKeys implements sdk.KeyGetter.
func (n *Node) GetKeys(ctx context.Context, who []sdk.Identity, root sdk.KeyRoot, request sdk.KeyRequest) (none sdk.KeyStepResult, err error) {
	if err := n.mayAnswer(ctx, needData); err != nil {
		return none, err
	}
	if request.After < 0 || request.MaxBytes < 0 {
		return none, fmt.Errorf("%w: After and MaxBytes must not be negative", sdk.CodeBadArguments)
	}
	release := n.chores.tokens.use.hold(who)
	defer release()
	get := &keyGet{KeyRequest: request, root: root, reader: n.keys, login: n.logins.newReader(who), outage: n.feeds.outage}
	if !request.Stale {
		err = n.Sync(ctx)
	}
	if err == nil && request.After > 0 && request.Wait > 0 {
		err = get.wait(ctx)
	}
	if err != nil {
		return none, err
	}
	return get.read(ctx)
}

// keyGet is one call of GetKeys.
type keyGet struct {
	sdk.KeyRequest
	root   sdk.KeyRoot
	reader *keyReader
	login  *readerLogin
	outage *sdk.OutageSignal
	parts  []sdk.KeySpan // that the client's roles allowed at the last call of authorize
}

// authorize brings the client's rights up to date, and returns the error that ends the call. The caller holds the state.
func (g *keyGet) authorize(s *fsm.State) error {
	if err := g.login.refresh(s); err != nil {
		return err
	}
	who := g.login.who
	parts, all := accounts.AllowedKeys(s.Accounts, who, g.root, g.Span, sdk.PermRead)
	if len(parts) == 0 && !all {
		return fmt.Errorf("%w: the client's roles do not let it read these keys", sdk.CodeNoAuth)
	}
	g.parts = parts
	if len(parts) > 0 && !fsm.ShowsSpan(s, who, g.root, sdk.KeySpan{Start: parts[0].Start, End: parts[len(parts)-1].End}) {
		return fmt.Errorf("%w: an ACL does not let the client read these keys", sdk.CodeNoAuth)
	}
	g.reader.waits.Track(s.Tree, g.root)
	if g.Query.Revision <= 0 || sdk.IsSuper(who) {
		return nil
	}
	if floor := accounts.KeysHiddenAt(s.Accounts, s.Tree, g.root, g.Query.Revision).Floor(g.Span); floor > 0 {
		return &sdk.KeysCompactedError{Floor: floor}
	}
	return nil
}

// wait returns when the result may differ from the result at the revision After, or when the time is up.
func (g *keyGet) wait(ctx context.Context) (err error) {
	timeout := time.NewTimer(g.Wait)
	defer timeout.Stop()
	waits := &g.reader.waits
	for after, first, expired := g.After, true, false; !expired && err == nil; first = false {
		rightsChanged := g.login.all.changed.wait()
		outage, outageChanged := g.outage.Current()
		if outage != sdk.NoOutage && (!g.Stale || refusesReaders(outage)) {
			return outage
		}
		var waiter *keywait.Waiter
		g.reader.store.View(func(s *fsm.State) {
			before := g.parts
			err = g.authorize(s)
			if err == nil && (first || slices.Equal(before, g.parts)) {
				waiter = waits.Wait(g.root, g.Span, after, func(key string) bool { return g.shows(s, key) })
			}
		})
		if waiter == nil {
			return err
		}
		select {
		case <-waiter.Woken:
		case <-rightsChanged:
		case <-outageChanged:
		case <-timeout.C:
			expired = true
		case <-ctx.Done():
			err = ctx.Err()
		}
		g.reader.store.View(func(*fsm.State) { after = waits.Stop(waiter) })
	}
	return err
}

// shows reports whether the client may read a key, which may have been deleted. The caller holds the state.
func (g *keyGet) shows(s *fsm.State, key string) bool {
	return fsm.ShowsKey(s, g.login.who, g.root.Path(key), true)
}

func (g *keyGet) read(ctx context.Context) (sdk.KeyStepResult, error) {
	result, err := g.reader.read(ctx, keyRead{
		root: g.root, txn: &sdk.KeyTxn{Then: []sdk.KeyStep{{Span: g.Span, Query: g.Query}}},
		client: g, memory: resultMemory{limit: g.MaxBytes},
	})
	if err != nil {
		return sdk.KeyStepResult{}, err
	}
	if !g.Query.CountOnly {
		result.Steps[0].Count = 0 // see keys.Filtered.Count
	}
	return result.Steps[0], nil
}

// filter returns the part of a view that the client may read. The caller passes the state if it holds the state, or nil.
// Without a client, filter returns the view itself.
func (g *keyGet) filter(view keys.View, held *fsm.State) keys.View {
	if g == nil || sdk.IsSuper(g.login.who) {
		return view
	}
	return keys.Filtered{View: view, Parts: g.parts, Query: g.Query, Shows: func(key string) (shown bool) {
		if held != nil {
			return g.shows(held, key)
		}
		g.reader.store.View(func(s *fsm.State) { shown = g.shows(s, key) })
		return shown
	}}
}
