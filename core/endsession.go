package core

import (
	"context"
	"errors"

	"github.com/grove-coordination/grove/core/internal/control"
	"github.com/grove-coordination/grove/core/session"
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
	by.Identities = session.Recognized(n.sessions, by.Identities)
	_, err := n.control.Handle(ctx, by, control.EndSession{ID: id})
	return err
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
