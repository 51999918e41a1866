package readrights

import (
	"context"
	"errors"
	"sync"

	"github.com/grove-coordination/grove/sdk"
)

// State has the rights of a client, and shows where spaces are. The removal of a space closes private keys, and hides the
// changes that its owner has not read yet. The owner's rights do not say where that space was.
type State struct {
	Own    sdk.Rights
	public sdk.Rights // of clients without a login, who may read everywhere but in spaces
}

// Await returns the state of a client as soon as it may differ from a known one, and at once for the zero State.
func Await(ctx context.Context, host sdk.Host, who []sdk.Identity, known State) (State, error) {
	if known.Own.Version != 0 {
		own, err := awaitChange(ctx, host, who, known)
		if err != nil {
			return State{}, err
		}
		if own.Version != 0 && own.SpaceRemoved == known.Own.SpaceRemoved { // a second look could miss a right that returns
			return State{own, known.public}, nil
		}
	}
	for last := known.public; ; {
		own, err := host.AwaitRights(ctx, who, 0)
		if err != nil {
			return State{}, err
		}
		public, err := host.AwaitRights(ctx, nil, 0)
		if err != nil && !errors.Is(err, sdk.CodeAuthRequired) { // a plugin may lack the grant to ask
			return State{}, err
		}
		if public.Version == last.Version { // so both are of the same spaces
			return State{own, public}, nil
		}
		last = public
	}
}

// awaitChange returns when either part of a state has another version. It returns no rights if only the spaces have changed.
func awaitChange(ctx context.Context, host sdk.Host, who []sdk.Identity, known State) (sdk.Rights, error) {
	var waiting sync.WaitGroup
	defer waiting.Wait()
	either, cancel := context.WithCancel(ctx)
	defer cancel()
	waiting.Go(func() {
		_, err := host.AwaitRights(either, nil, known.public.Version)
		if err == nil { // the other wait reports a failure of the host
			cancel()
		}
	})
	own, err := host.AwaitRights(either, who, known.Own.Version)
	if err != nil && either.Err() != nil {
		return sdk.Rights{}, ctx.Err()
	}
	return own, err
}

// Differs reports whether the client may read other nodes in some subtrees than in the state before.
func (s State) Differs(before State, roots []string) bool {
	removed := !s.Own.Admin && s.Own.SpaceRemoved > before.Own.SpaceRemoved
	return differ(before.Own, s.Own, roots) || removed && differ(before.public, s.public, roots)
}
