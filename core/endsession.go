package core

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/grove-coordination/grove/core/internal/control"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

var (
	_ sdk.Ender         = (*Node)(nil)
	_ sdk.OperatorEnder = (*Node)(nil)
)

// EndSession implements sdk.Ender. The audit log names the super identity as the operator.
func (n *Node) EndSession(ctx context.Context, id int64) error {
	return n.EndSessionAs(ctx, sdk.Operator{Identities: []sdk.Identity{sdk.Super}}, id)
}

// EndSessionAs implements sdk.OperatorEnder.
func (n *Node) EndSessionAs(ctx context.Context, by sdk.Operator, id int64) error {
	if err := n.mayAnswer(ctx, needData); err != nil {
		return err
	}
	by.Identities = n.logins.complete(by.Identities)
	_, err := n.control.Handle(ctx, by, control.EndSession{ID: id})
	return err
}

// endAtOnce is how many sessions endSessions ends at a time.
const endAtOnce = 16

// endSessions ends the sessions of an account that was removed. One that it cannot end expires unless its client returns.
func (o *opener) endSessions(ctx context.Context, ids []int64) {
	var ending errgroup.Group
	ending.SetLimit(endAtOnce)
	for _, id := range ids {
		ending.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, changeTimeout)
			defer cancel()
			if err := o.endSession(ctx, id); err != nil && !errors.Is(err, sdk.ErrNoSession) {
				o.logger.Warn("a session of a removed account goes on until it expires, or its client returns", "session", fmt.Sprintf("%#x", id), "error", err)
			}
			return nil
		})
	}
	_ = ending.Wait() // no call fails
}

// endTries is how often a client can resume its session before the node has closed it.
const endTries = 10

// endSession resumes a session, which ends the connection of its client, and closes it. So it needs no record of its own,
// and late writes of the client are refused like those of any earlier connection.
func (o *opener) endSession(ctx context.Context, id int64) (err error) {
	for range endTries {
		registered, known := o.store.Session(id)
		if !known {
			return sdk.ErrNoSession
		}
		if store.Get(o.store, func(s *fsm.State) bool { return s.HasLoginDeadline(id) }) { // it would refuse the resumption
			if err := o.proposer.Propose(ctx, claim{epoch: registered.Epoch}.record(id)); err != nil {
				return err
			}
		}
		err = o.endOnce(ctx, sdk.Login{SessionID: id, Password: registered.Password[:], Timeout: registered.After()})
		if !errors.Is(err, sdk.ErrSessionClosed) && !errors.Is(err, sdk.ErrNoSession) {
			return err
		}
	}
	return err
}

func (o *opener) endOnce(ctx context.Context, login sdk.Login) error {
	s, err := o.open(ctx, login)
	if err != nil {
		return err
	}
	defer s.Close() // which ends the goroutines of the caller
	_, err = sdk.NewCaller(s).Do(ctx, sdk.Op{Kind: sdk.OpCloseSession})
	return err
}
