package core

import (
	"context"

	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

var _ sdk.StreamKeeper = (*Node)(nil)

// AwaitStreams implements sdk.StreamKeeper.
func (n *Node) AwaitStreams(ctx context.Context, known uint64) (all sdk.Streams, err error) {
	for {
		changed := n.logins.changed.wait()
		n.store.View(func(s *fsm.State) {
			if accounts.StreamsVersion(s.Accounts) != known {
				all = accounts.AllStreams(s.Accounts, s.Zxid)
			}
		})
		if all.Version != 0 {
			return all, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return all, ctx.Err()
		}
	}
}

// StreamOf implements sdk.StreamKeeper.
func (n *Node) StreamOf(ctx context.Context, who []sdk.Identity, add bool) (found sdk.LoginStream, err error) {
	reader := n.logins.newReader(who)
	n.store.View(func(s *fsm.State) {
		err = reader.refresh(s)
		if err == nil {
			found = accounts.StreamOf(s.Accounts, reader.who)
		}
	})
	if !add || !found.OnDemand || found.ID != 0 {
		return found, err
	}
	if _, err := n.Access(ctx, sdk.Operator{Identities: who}, access.Request{Do: access.SetStream}); err != nil {
		return found, err
	}
	return n.StreamOf(ctx, who, false)
}
