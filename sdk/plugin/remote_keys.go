package plugin

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

var errNoKeys = fmt.Errorf("the server cannot read keys or sync for a plugin; it needs a release after 0.3.0: %w", sdk.CodeUnimplemented)

var errNoGetKeys = fmt.Errorf("the server cannot read keys for a client; it needs a release after 0.6.0: %w", sdk.CodeUnimplemented)

// remoteKeys is the plugin's end of sdk.KeyReader, sdk.KeyGetter and sdk.Syncer.
type remoteKeys struct {
	remote    *remote
	supported atomic.Bool // the server has said that it answers
	gets      atomic.Bool // and that it answers GetKeys
	// Each open call has a token in one of these. A sync may wait for a leader, and must not hold up the reads.
	reads, syncs, waits chan struct{}
}

func newRemoteKeys(r *remote) *remoteKeys {
	return &remoteKeys{
		remote: r, reads: make(chan struct{}, maxKeyReads), syncs: make(chan struct{}, maxSyncs), waits: make(chan struct{}, maxKeyWaits),
	}
}

// ReadKeys implements sdk.KeyReader.
func (k *remoteKeys) ReadKeys(ctx context.Context, root sdk.KeyRoot, revision int64, txn *sdk.KeyTxn) (*sdk.KeyResult, error) {
	request := &pluginpb.ReadKeys{Root: []byte(root), Revision: revision, Txn: keyTxn(txn), Window: feedWindow}
	var keys []sdk.Key
	result, err := askKeys(ctx, k, k.reads, &pluginpb.Frame{Body: &pluginpb.Frame_ReadKeys{ReadKeys: request}},
		func(key *pluginpb.Key) { keys = append(keys, keyOf(key)) }, (*pluginpb.Frame).GetKeyResult)
	return keyResultOf(result, &keys), err
}

// GetKeys implements sdk.KeyGetter.
func (k *remoteKeys) GetKeys(ctx context.Context, who []sdk.Identity, root sdk.KeyRoot, want sdk.KeyRequest) (none sdk.KeyStepResult, _ error) {
	open := k.syncs
	if want.After > 0 && want.Wait > 0 {
		open = k.waits
	} else if want.Stale {
		open = k.reads
	}
	request := &pluginpb.KeyRequest{
		Root: []byte(root), Identities: each(who, identity), Get: keyStep(sdk.KeyStep{Span: want.Span, Query: want.Query}),
		After: want.After, WaitNanos: int64(want.Wait), MaxBytes: want.MaxBytes, Stale: want.Stale, Window: feedWindow,
	}
	var keys []sdk.Key
	result, err := askKeys(ctx, k, open, &pluginpb.Frame{Body: &pluginpb.Frame_KeyRequest{KeyRequest: request}},
		func(key *pluginpb.Key) { keys = append(keys, keyOf(key)) }, (*pluginpb.Frame).GetKeyResult)
	if err != nil {
		return none, err
	}
	if len(result.GetSteps()) != 1 {
		return none, fmt.Errorf("the server has answered GetKeys with %d results", len(result.GetSteps()))
	}
	return keyResultOf(result, &keys).Steps[0], nil
}

// KeyEvents implements sdk.KeyReader.
func (k *remoteKeys) KeyEvents(ctx context.Context, root sdk.KeyRoot, span sdk.KeySpan, from int64) (sdk.KeyEvents, error) {
	request := &pluginpb.ReadKeyEvents{Root: []byte(root), Span: keySpan(span), From: from, Window: feedWindow}
	var events []sdk.KeyEvent
	result, err := askKeys(ctx, k, k.reads, &pluginpb.Frame{Body: &pluginpb.Frame_ReadKeyEvents{ReadKeyEvents: request}},
		func(key *pluginpb.Key) { events = append(events, keyEventOf(key)) }, (*pluginpb.Frame).GetKeyResult)
	if err != nil {
		return sdk.KeyEvents{}, err
	}
	return sdk.KeyEvents{Events: events, Revision: result.Revision, Zxid: result.Zxid}, nil
}

// KeyStatus implements sdk.KeyReader.
func (k *remoteKeys) KeyStatus(ctx context.Context, root sdk.KeyRoot) (sdk.KeyStatus, error) {
	request := &pluginpb.Frame_KeyStatusRequest{KeyStatusRequest: &pluginpb.KeyStatusRequest{Root: []byte(root)}}
	now, err := askKeys(ctx, k, k.reads, &pluginpb.Frame{Body: request}, nil, (*pluginpb.Frame).GetKeyStatus)
	return keyStatusOf(now), err
}

// Sync implements sdk.Syncer.
func (k *remoteKeys) Sync(ctx context.Context) error {
	_, err := askKeys(ctx, k, k.syncs, &pluginpb.Frame{Body: &pluginpb.Frame_Sync{Sync: new(pluginpb.Sync)}}, nil, (*pluginpb.Frame).GetSync)
	return err
}

// askKeys sends a request when it has a token in open. It passes the keys that come ahead of the answer to ahead, which may
// be nil, and returns the body that get finds in the answer.
func askKeys[T any](ctx context.Context, k *remoteKeys, open chan struct{}, request *pluginpb.Frame, ahead func(*pluginpb.Key),
	get func(*pluginpb.Frame) *T) (*T, error) {
	select {
	case open <- struct{}{}:
		defer func() { <-open }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if err := k.checkServer(ctx); err != nil {
		return nil, err
	}
	if request.GetKeyRequest() != nil && !k.gets.Load() {
		return nil, errNoGetKeys
	}
	r := k.remote
	c, err := r.begin(ctx, request)
	if err != nil {
		return nil, err
	}
	for used := (debt{portion: feedWindow / 4}); ; {
		d, err := c.in.take(ctx)
		switch {
		case err != nil:
			r.forget(c)
			return nil, err
		case get(d.frame) != nil:
			r.drop(c)
			return get(d.frame), nil
		case d.frame.GetKeys() == nil || ahead == nil:
			return nil, r.odd(c, d.frame)
		}
		for _, key := range d.frame.GetKeys().GetKeys() {
			ahead(key)
		}
		if credit := used.add(c.id, d.cost); credit != nil {
			_ = r.link.tell(r.life, credit) // the next take reports a stream that is lost
		}
	}
}

// checkServer returns an error if the server would ignore a request, so that its caller would wait for ever.
func (k *remoteKeys) checkServer(ctx context.Context) error {
	if k.supported.Load() {
		return nil
	}
	now, err := k.remote.status(ctx)
	if err == nil && !now.GetHasKeys() {
		return errNoKeys
	}
	if err == nil {
		k.gets.Store(now.GetHasKeyRequests())
		k.supported.Store(true)
	}
	return err
}
