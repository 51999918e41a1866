package plugins

import (
	"context"
	"fmt"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// keysOf returns the host, if the plugin may follow the whole subtree. These reads name no client. So where
// a login is required, they are only for a plugin that is trusted with the users of the keys.
func (l *limited) keysOf(ctx context.Context, root sdk.KeyRoot) (none sdk.Host, _ error) {
	switch {
	case allowBelow(l.grant.feed, string(root)) != sdk.OK:
		return none, fmt.Errorf("the keys of %s: %w", root, notGranted(below("feed", string(root))))
	case !l.grant.mayBe(access.KeysFrontend(root)):
		if _, err := l.strangers.admit(ctx, l.grant, claim{}); err != nil {
			return none, fmt.Errorf("the keys of %s need the grant as:keys, or a call of GetKeys with a login: %w", root, err)
		}
	}
	return l.Host, nil
}

// ReadKeys implements sdk.Host.
func (l *limited) ReadKeys(ctx context.Context, root sdk.KeyRoot, revision int64, txn *sdk.KeyTxn) (*sdk.KeyResult, error) {
	host, err := l.keysOf(ctx, root)
	if err != nil {
		return nil, err
	}
	return host.ReadKeys(ctx, root, revision, txn)
}

// GetKeys implements sdk.Host. The identities need what those of a session need. A call that waits counts like a feed.
func (l *limited) GetKeys(ctx context.Context, who []sdk.Identity, root sdk.KeyRoot, request sdk.KeyRequest) (none sdk.KeyStepResult, _ error) {
	if allowBelow(l.grant.read, string(root)) != sdk.OK {
		return none, fmt.Errorf("the keys of %s: %w", root, notGranted(below("read", string(root))))
	}
	c, err := l.logins.resolve(who)
	if err != nil {
		return none, err
	}
	if err := l.grant.login(c.who, c.proved); err != nil {
		return none, err
	}
	client, err := l.strangers.admit(ctx, l.grant, c)
	if err != nil {
		return none, err
	}
	if request.After > 0 && request.Wait > 0 {
		slot, err := l.slots.take(ctx, l.Host, client)
		if err != nil {
			return none, err
		}
		defer slot.release()
	}
	result, err := l.Host.GetKeys(ctx, client, root, request)
	if err == nil && len(c.who) != len(who) { // see openAs
		_, err = l.logins.resolve(who)
	}
	if err != nil {
		return none, err
	}
	return result, nil
}

// KeyEvents implements sdk.Host.
func (l *limited) KeyEvents(ctx context.Context, root sdk.KeyRoot, span sdk.KeySpan, from int64) (sdk.KeyEvents, error) {
	host, err := l.keysOf(ctx, root)
	if err != nil {
		return sdk.KeyEvents{}, err
	}
	return host.KeyEvents(ctx, root, span, from)
}

// KeyEventPage implements sdk.Host.
func (l *limited) KeyEventPage(ctx context.Context, root sdk.KeyRoot, span sdk.KeySpan, from, offset int64) (sdk.KeyEventPage, error) {
	host, err := l.keysOf(ctx, root)
	if err != nil {
		return sdk.KeyEventPage{}, err
	}
	return host.KeyEventPage(ctx, root, span, from, offset)
}

// KeyStatus implements sdk.Host.
func (l *limited) KeyStatus(ctx context.Context, root sdk.KeyRoot) (sdk.KeyStatus, error) {
	host, err := l.keysOf(ctx, root)
	if err != nil {
		return sdk.KeyStatus{}, err
	}
	return host.KeyStatus(ctx, root)
}

// CheckKeys implements sdk.Host.
func (l *limited) CheckKeys(ctx context.Context, root sdk.KeyRoot, who []sdk.Identity, reads []sdk.KeyRead) error {
	host, err := l.keysOf(ctx, root)
	if err != nil {
		return err
	}
	c, err := l.logins.resolve(who)
	if err != nil {
		return err
	}
	return host.CheckKeys(ctx, root, c.who, reads)
}

// Sync implements sdk.Host. It shows nothing, so it needs no grant.
func (l *limited) Sync(ctx context.Context) error {
	return l.Host.Sync(ctx)
}
