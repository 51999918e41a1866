package lock

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// readerPatience is how long a request stays in the queue behind a reader of kazoo.
const readerPatience = 2 * time.Second

// claimTime is how long a failed request waits for others to take over a contender that they share.
const claimTime = time.Second

// Request is one attempt of a contender to get a lock. One goroutine uses it.
type Request struct {
	Contender
	data  []byte
	until time.Time // when it stops waiting
	id    string

	queued bool // it has put the contender into the queue, or has taken it over
	shared bool // it has taken the contender over
	wrote  bool // it has sent a write, so the ticket may name it
}

// NewRequest returns a request that waits so long for the lock. A contender that is in the queue keeps its place and its
// data.
func NewRequest(c Contender, data []byte, wait time.Duration) *Request {
	return &Request{Contender: c, data: data, until: time.Now().Add(wait), id: rand.Text()}
}

// Acquire waits for the lock, and returns the holder's first node and its token. After an error it can be called again, also
// with another session. If the caller is not told that it holds the lock, Withdraw must follow.
func (r *Request) Acquire(ctx context.Context, s Session) (node string, token int64, err error) {
	for ctx.Err() == nil {
		now, err := r.look(ctx, s)
		switch {
		case err != nil:
		case !now.isQueued() && r.queued:
			err = r.whyGone(ctx, s)
		case !now.isQueued():
			err = r.enqueue(ctx, s, now)
		case len(now.ahead) == 0:
			if err = r.sign(ctx, s, now, true); err == nil {
				return r.child(now.own[0].name), now.ticket.Czxid, nil
			}
		case !r.queued || now.leaving:
			err = r.sign(ctx, s, now, now.held)
		default:
			err = r.await(ctx, s, now)
		}
		if err != nil && !errors.Is(err, errChanged) {
			return "", 0, err
		}
	}
	return "", 0, ctx.Err()
}

// Withdraw removes the contender, unless another request has taken it over or may have reported the lock as held.
func (r *Request) Withdraw(ctx context.Context, s Session) error {
	if r.shared {
		if err := r.offer(ctx, s); err != nil {
			return err
		}
	}
	_, err := r.change(ctx, s, func(now *standing) ([]sdk.Op, error) {
		if now.request != r.id {
			return nil, nil
		}
		return now.removal(), nil
	})
	return err
}

// offer marks the ticket as leaving if it still names this request, and waits for another request to sign it.
func (r *Request) offer(ctx context.Context, s Session) error {
	marked, err := r.change(ctx, s, func(now *standing) ([]sdk.Op, error) {
		if now.request != r.id {
			return nil, nil
		}
		return append(now.unchanged(), r.put(ticketOf(r.Lease), []byte(stateLeaving+" "+r.id), sdk.ModePersistent)), nil
	})
	if !marked {
		return err
	}
	now, err := r.look(ctx, s)
	if err != nil || now.request != r.id {
		return err
	}
	if err := now.awaitChange(ctx, s, time.Now().Add(claimTime), r.ticketPath()); !errors.Is(err, ErrTaken) {
		return err
	}
	return nil
}

// Wrote reports whether the request has sent a write. Otherwise it has nothing to withdraw.
func (r *Request) Wrote() bool { return r.wrote }

// enqueue puts the contender at the end of the queue, in place of what is left of an earlier one.
func (r *Request) enqueue(ctx context.Context, s Session, now *standing) error {
	ops := now.removal()
	for _, marker := range ownMarkers {
		ops = append(ops, r.put(idOf(r.Lease)+marker, r.data, sdk.ModePersistentSequential))
	}
	return r.writeTicket(ctx, s, ops, stateWaiting+" "+r.id)
}

// sign takes the contender over from other requests. As a write, it also proves that the nodes and the lease still exist.
func (r *Request) sign(ctx context.Context, s Session, now *standing, held bool) error {
	r.shared = r.shared || now.request != r.id
	state := stateWaiting + " " + r.id
	switch {
	case now.held && now.request != r.id: // from now on, no request knows that the caller was not told
		state = stateHeld
	case held:
		state = stateHeld + " " + r.id
	}
	return r.writeTicket(ctx, s, now.unchanged(), state)
}

// writeTicket commits operations together with a new state of the ticket.
func (r *Request) writeTicket(ctx context.Context, s Session, ops []sdk.Op, state string) error {
	r.wrote = true
	err := commit(ctx, s, append(ops, r.put(ticketOf(r.Lease), []byte(state), sdk.ModePersistent)))
	r.queued = r.queued || err == nil
	return err
}

// whyGone returns the reason for which the contender has left the queue.
func (r *Request) whyGone(ctx context.Context, s Session) error {
	if _, err := ask(ctx, s, sdk.Op{Kind: sdk.OpGetLease, Lease: r.Lease}); err != nil {
		return err
	}
	return ErrWithdrawn
}

// await waits until the node before the contender or its own ticket changes.
//
// The ReadLock of kazoo 2.8 also waits for the writers behind it, which deadlocks. So after a while the contender leaves the
// queue until such a reader has gone.
func (r *Request) await(ctx context.Context, s Session, now *standing) error {
	next := r.child(now.ahead[len(now.ahead)-1].name)
	reader := slices.IndexFunc(now.ahead, place.isKazooReader)
	if reader < 0 || time.Until(r.until) <= readerPatience {
		return now.awaitChange(ctx, s, r.until, next, r.ticketPath())
	}
	if err := now.awaitChange(ctx, s, time.Now().Add(readerPatience), next, r.ticketPath()); !errors.Is(err, ErrTaken) {
		return err
	}
	r.queued = false
	if err := r.Withdraw(ctx, s); err != nil {
		return err
	}
	return now.awaitChange(ctx, s, r.until, r.child(now.ahead[reader].name))
}

// awaitChange waits until one of the nodes is changed or gone. It returns ErrTaken when the time is over.
func (n *standing) awaitChange(ctx context.Context, s Session, until time.Time, paths ...string) error {
	if !time.Now().Before(until) {
		return ErrTaken
	}
	alarm := newAlarm(s)
	defer alarm.stop()
	for _, path := range paths {
		node, err := alarm.read(ctx, sdk.OpGetData, path)
		if errors.Is(err, sdk.CodeNoNode) || err == nil && path == n.ticketPath() && node.Stat.Mzxid != n.ticket.Mzxid {
			return nil
		} else if err != nil {
			return err
		}
	}
	select {
	case <-alarm.rung:
		return nil
	case <-time.After(time.Until(until)):
		return ErrTaken
	case <-ctx.Done():
		return ctx.Err()
	}
}
