package lock

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// The errors of a contender. Others are those of the Session, and values of sdk.Code.
var (
	ErrTaken      = errors.New("another contender holds the lock")
	ErrWithdrawn  = errors.New("another request has taken the lease out of the queue")
	ErrNotHolder  = errors.New("the lease does not hold the lock with this token")
	ErrNeedsToken = errors.New("the lease holds the lock, and only a request with its token releases it")
)

// Contender is a lease that holds or wants the lock at a path.
type Contender struct {
	Path  string
	Lease int64
}

// The data of a ticket is one of these words, a blank, and the id of the request that may withdraw the contender, if any.
const (
	stateWaiting = "waiting"
	stateLeaving = "leaving" // that request withdraws it soon, unless another one signs the ticket
	stateHeld    = "held"
)

// standing is a contender's state at one moment.
type standing struct {
	Contender
	own   []place // its nodes
	ahead []place // the nodes before them

	ticket  sdk.Stat // zero if it has none; Czxid is the token
	held    bool     // a request may have reported the lock as held
	leaving bool     // see stateLeaving
	request string   // the request that may withdraw the contender
}

func (c Contender) child(name string) string { return sdk.JoinPath(c.Path, name) }

func (c Contender) ticketPath() string { return c.child(ticketOf(c.Lease)) }

// look reads the queue and the ticket at once.
func (c Contender) look(ctx context.Context, s Session) (*standing, error) {
	result, err := ask(ctx, s, sdk.Op{Kind: sdk.OpMultiRead, Ops: []sdk.Op{
		{Kind: sdk.OpGetChildren, Path: c.Path}, {Kind: sdk.OpGetData, Path: c.ticketPath()},
	}})
	if err != nil {
		return nil, err
	}
	for _, r := range result.Multi {
		if r.Code != sdk.OK && r.Code != sdk.CodeNoNode {
			return nil, r.Code
		}
	}
	queue, ticket, id := result.Multi[0], result.Multi[1], idOf(c.Lease)
	state, request, _ := strings.Cut(string(ticket.Data), " ")
	now := &standing{Contender: c, ticket: ticket.Stat, held: state == stateHeld, leaving: state == stateLeaving, request: request}
	for _, p := range placesOf(queue.Children) {
		if p.id == id {
			now.own = append(now.own, p)
		} else if len(now.own) == 0 {
			now.ahead = append(now.ahead, p)
		}
	}
	return now, nil
}

func (n *standing) hasTicket() bool { return n.ticket.Czxid != 0 }

// isQueued reports whether the contender has all its nodes. An operator may have deleted some.
func (n *standing) isQueued() bool { return n.hasTicket() && len(n.own) == len(ownMarkers) }

// unchanged returns the checks that fail if another request has written the ticket, or if a node is gone.
func (n *standing) unchanged() []sdk.Op {
	ops := []sdk.Op{{Kind: sdk.OpCheckAbsent, Path: n.ticketPath()}}
	if n.hasTicket() {
		ops[0].Kind, ops[0].Zxid = sdk.OpCheckZxid, n.ticket.Mzxid
	}
	for _, p := range n.own {
		ops = append(ops, sdk.Op{Kind: sdk.OpCheck, Path: n.child(p.name), Version: sdk.AnyVersion})
	}
	return ops
}

// removal returns the transaction that deletes the contender if it is unchanged.
func (n *standing) removal() []sdk.Op {
	ops := n.unchanged()
	for _, p := range slices.Backward(n.own) {
		ops = append(ops, sdk.Op{Kind: sdk.OpDelete, Path: n.child(p.name), Version: sdk.AnyVersion})
	}
	if n.hasTicket() {
		ops = append(ops, sdk.Op{Kind: sdk.OpDelete, Path: n.ticketPath(), Version: sdk.AnyVersion})
	}
	return ops
}

// put returns the operation that writes a node of the contender. It fails if the lease has ended.
func (c Contender) put(name string, data []byte, mode sdk.CreateMode) sdk.Op {
	return sdk.Op{Kind: sdk.OpPut, Path: c.child(name), Data: data, Mode: mode, Parents: sdk.ModeContainer, Lease: c.Lease}
}

// change commits what plan makes of the contender's latest state, and plans again if that changes meanwhile. It reports
// false if plan returns no operations.
func (c Contender) change(ctx context.Context, s Session, plan func(*standing) ([]sdk.Op, error)) (bool, error) {
	if err := catchUp(ctx, s); err != nil {
		return false, err
	}
	for {
		now, err := c.look(ctx, s)
		if err != nil {
			return false, err
		}
		ops, err := plan(now)
		if err != nil || len(ops) == 0 {
			return false, err
		}
		if err := commit(ctx, s, ops); !errors.Is(err, errChanged) {
			return err == nil, err
		}
	}
}

// Release removes the contender if it has this token, and reports whether it did. The token 0 removes only a contender that
// waits. So a release that arrives late does not end a later hold of the same lease.
func (c Contender) Release(ctx context.Context, s Session, token int64) (bool, error) {
	return c.change(ctx, s, func(now *standing) ([]sdk.Op, error) {
		switch {
		case !now.hasTicket() && len(now.own) == 0, now.hasTicket() && token != 0 && token != now.ticket.Czxid:
			return nil, nil
		case now.held && token == 0:
			return nil, ErrNeedsToken
		}
		return now.removal(), nil
	})
}

// Proclaim replaces the data of the holder, and returns the path of its first node. The node for Curator's LeaderLatch keeps
// its data: the next latch would take the change for the only event of its watch, and would never see the node go.
func (c Contender) Proclaim(ctx context.Context, s Session, token int64, data []byte) (node string, err error) {
	_, err = c.change(ctx, s, func(now *standing) ([]sdk.Op, error) {
		if !now.isQueued() || !now.held || now.ticket.Czxid != token {
			return nil, ErrNotHolder
		}
		node = c.child(now.own[0].name)
		ops := now.unchanged()
		for _, p := range now.own {
			if p.marker != curatorLatch {
				ops = append(ops, c.put(p.name, data, sdk.ModePersistent))
			}
		}
		return ops, nil
	})
	return node, err
}
