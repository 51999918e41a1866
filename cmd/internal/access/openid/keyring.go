package openid

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/sdk"
)

const (
	fetchTimeout = 5 * time.Second // for the discovery document and the keys together
	fetchPause   = 5 * time.Second // from the end of one fetch to the next, at least
	keysMaxAge   = 5 * time.Minute // a withdrawn key works for so long
)

// keyring keeps the keys of one provider up to date.
type keyring struct {
	fetch  func(context.Context) (*keySet, endpoints, error)
	state  atomic.Pointer[keyState] // while follow runs, only it stores one
	wanted chan struct{}            // has an item if a login waits for a fetch
	ended  chan struct{}            // is closed when follow returns
}

// keyState holds the outcome of the fetches so far. It does not change.
type keyState struct {
	keys      *keySet // of the last fetch that has succeeded, or nil; the same pointer as long as the keys are the same
	endpoints endpoints
	err       error         // of the last fetch
	began     time.Time     // the last fetch
	outdated  chan struct{} // is closed when the next fetch has ended
}

func newKeyring(first *keySet, fetch func(context.Context) (*keySet, endpoints, error)) *keyring {
	k := &keyring{fetch: fetch, wanted: make(chan struct{}, 1), ended: make(chan struct{})}
	k.state.Store(&keyState{keys: first, outdated: make(chan struct{})})
	return k
}

// inherit takes over what another keyring has fetched. Call it before follow.
func (k *keyring) inherit(from *keyring) {
	state := *from.state.Load()
	state.outdated = make(chan struct{})
	k.state.Store(&state)
}

// follow fetches the keys until ctx ends: at once, when they are old, when a login wants it, and again after a failure.
func (k *keyring) follow(ctx context.Context, log *slog.Logger) {
	defer close(k.ended)
	for ctx.Err() == nil {
		k.refresh(ctx, log)
		pause := time.After(fetchPause)
		if k.state.Load().err == nil {
			select {
			case <-k.wanted:
			case <-time.After(keysMaxAge):
			case <-ctx.Done():
			}
		}
		select {
		case <-pause:
		case <-ctx.Done():
		}
	}
}

// refresh fetches the keys once. It logs when an outage begins and ends.
func (k *keyring) refresh(ctx context.Context, log *slog.Logger) {
	limited, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	old, next := k.state.Load(), &keyState{began: time.Now(), outdated: make(chan struct{})}
	next.keys, next.endpoints, next.err = k.fetch(limited)
	switch {
	case ctx.Err() != nil:
		return
	case next.err != nil:
		if limited.Err() != nil {
			next.err = fmt.Errorf("no answer within %v", fetchTimeout)
		}
		next.keys, next.endpoints, next.err = old.keys, old.endpoints, fmt.Errorf("%.300s", parse.OneLine(next.err))
		if old.err == nil {
			log.Warn("the server cannot get the keys of an OpenID Connect provider, and keeps trying", "error", next.err)
		}
	case old.err != nil:
		log.Info("the server has the keys of an OpenID Connect provider again")
	}
	if old.keys != nil && old.keys.text == next.keys.text {
		next.keys = old.keys
	}
	k.state.Store(next)
	close(old.outdated)
}

// errNoKeys goes to the client, so it lacks the cause.
var errNoKeys = fmt.Errorf("%w: it cannot get the provider's keys", sdk.ErrNotServing)

// check returns the payload of a token that one of the keys has signed, and these keys. If the key may be a new one, it
// waits for a fetch that begins after the call.
func (k *keyring) check(ctx context.Context, token *jose.JSONWebSignature) (*keySet, []byte, error) {
	for arrived := time.Now(); ; {
		now := k.state.Load()
		payload, err := now.keys.check(token)
		switch {
		case errors.Is(err, errUnknownKey) && now.err != nil:
			return nil, nil, errNoKeys
		case !errors.Is(err, errUnknownKey) || !now.began.Before(arrived):
			return now.keys, payload, err
		}
		select {
		case k.wanted <- struct{}{}:
		default:
		}
		select {
		case <-now.outdated:
		case <-k.ended:
			return nil, nil, errNoKeys
		case <-ctx.Done():
			return nil, nil, ctx.Err()
		}
	}
}
