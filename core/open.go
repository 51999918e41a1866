package core

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// opened is the outcome of a request to open or resume a session.
type opened struct {
	session *session.Served
	err     error
}

// waiter is who waits for such an outcome, and whom it is for.
type waiter struct {
	outcome chan opened // of capacity one
	who     []sdk.Identity
	since   time.Time // before the request entered the log
}

// Open implements sdk.Host. During an election it waits for the next leader.
func (n *Node) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	if err := n.awaitTurn(ctx); err != nil {
		return nil, err
	}
	defer n.endTurn()
	login.Identities = session.Recognized(sessionCore{n}, login.Identities)
	for {
		s, err := n.tryOpen(ctx, login)
		if err == nil || !n.awaitLeader(ctx, err) || ctx.Err() != nil {
			return s, err
		}
	}
}

func (n *Node) tryOpen(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	if err := n.notServing(); err != nil {
		if login.ReadOnly && n.cfg.ReadOnly && n.leaderless() >= readOnlyWait {
			return n.openReader(login, err)
		}
		return nil, err
	}
	if n.isRemoved() {
		return nil, fmt.Errorf("%w: %w", sdk.ErrNotServing, membership.ErrRemoved)
	}
	if err := n.refusesClients(); err != nil {
		if login.ReadOnly {
			return n.openReader(login, err)
		}
		n.noteRefused(&login, err)
		return nil, err
	}
	if login.LastZxid > n.lastZxid() {
		if n.log.CatchUp(true); login.LastZxid > n.lastZxid() {
			n.noteAhead(&login)
			return nil, sdk.ErrAhead
		}
	}
	if login.SessionID != 0 && n.endReplaced(&login) {
		return nil, sdk.ErrNoSession
	}
	t := txn.Txn{
		Kind: txn.Open, Origin: n.cfg.ID,
		Timeout: n.agreed(login.Timeout).Milliseconds(),
	}
	if login.SessionID == 0 {
		t.Password = make([]byte, sdk.PasswordLen)
		rand.Read(t.Password)
	} else {
		if !n.mayResume(login) {
			return nil, sdk.ErrNoSession
		}
		n.replacePassword(&login)
		t.Kind, t.Session, t.Password = txn.Resume, login.SessionID, login.Password
	}
	return n.open(ctx, &t, login.Identities)
}

// agreed is the time-out a client gets that wishes for one.
func (n *Node) agreed(wish time.Duration) time.Duration {
	return min(max(wish, n.cfg.MinTimeout), n.cfg.MaxTimeout)
}

// mayResume spares the log a password that cannot be right. One of a session that is not known here is for the log to
// decide: this node may be behind.
func (n *Node) mayResume(login sdk.Login) bool {
	n.mu.RLock()
	defer n.mu.RUnlock()
	registered := n.sessions.Get(login.SessionID)
	return len(login.Password) == sdk.PasswordLen && (registered == nil || registered.Opens(n.opens(login.SessionID, login.Password)))
}

func (n *Node) lastZxid() int64 {
	n.mu.RLock()
	defer n.mu.RUnlock()
	return n.zxid
}

// open proposes the request and waits for its outcome.
func (n *Node) open(ctx context.Context, t *txn.Txn, who []sdk.Identity) (sdk.Session, error) {
	outcome := n.await(t, who)
	defer n.forget(t.Request)
	if err := n.propose(ctx, txn.Append(nil, t)); err != nil {
		return nil, err
	}
	select {
	case o := <-outcome:
		if o.err != nil {
			return nil, o.err
		}
		return o.session, nil
	case <-ctx.Done():
		n.dropRequest(t.Request, outcome)
		return nil, ctx.Err()
	}
}

// propose hands a record to the log as soon as there is room for it.
func (n *Node) propose(ctx context.Context, record []byte) error {
	for {
		switch room, err := (sessionCore{n}).Propose(record); {
		case err != nil:
			return fmt.Errorf("%w: %w", sdk.ErrNotServing, err)
		case room == nil:
			return nil
		default:
			select {
			case <-room:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
}

// await numbers a request and prepares for its outcome, of which there is at most one.
func (n *Node) await(t *txn.Txn, who []sdk.Identity) <-chan opened {
	w := waiter{outcome: make(chan opened, 1), who: who, since: time.Now()}
	n.waitMu.Lock()
	defer n.waitMu.Unlock()
	n.request++
	t.Request = n.request
	n.waiting[t.Request] = w
	return w.outcome
}

func (n *Node) forget(request uint64) {
	n.waitMu.Lock()
	defer n.waitMu.Unlock()
	delete(n.waiting, request)
}

// dropRequest forgets a request whose client no longer waits. If the node has opened the session already, it stops serving
// it, and the session expires.
func (n *Node) dropRequest(request uint64, outcome <-chan opened) {
	n.forget(request)
	select {
	case o := <-outcome:
		if o.session != nil {
			_ = o.session.Close() // never fails
		}
	default:
	}
}

// answer gives a request its outcome, which is made only when someone still waits for it.
func (n *Node) answer(request uint64, outcome func(waiter) opened) {
	n.waitMu.Lock()
	defer n.waitMu.Unlock()
	if w, ok := n.waiting[request]; ok {
		delete(n.waiting, request)
		w.outcome <- outcome(w)
	}
}

// failAll answers every request with err: what they wait for may be lost.
func (n *Node) failAll(err error) {
	n.waitMu.Lock()
	defer n.waitMu.Unlock()
	for request, w := range n.waiting {
		delete(n.waiting, request)
		w.outcome <- opened{err: err}
	}
}

// applyOpen makes or resumes a session, and serves it when the request came from this node.
func (n *Node) applyOpen(t *txn.Txn) {
	id := t.Session
	var registered *session.Registration
	if t.Kind == txn.Open {
		id = n.newSessionID()
		registered = n.sessions.Open(id, n.newPassword(id, t.Password), t.Timeout)
		if n.level >= 2 {
			registered.Opened = n.state.time
		}
	} else {
		registered = n.sessions.Resume(id, n.opens(id, t.Password), t.Timeout)
	}
	if registered != nil {
		delete(n.clients, id)
		n.track(id, registered)
		n.supersede(id)
	}
	if t.Origin == n.cfg.ID {
		n.answer(t.Request, func(w waiter) opened {
			if registered == nil {
				return opened{err: sdk.ErrNoSession}
			}
			s := n.serveSession(id, registered, w.who)
			s.SetLease(n.leases.Add(s, id, registered.After(), w.since))
			return opened{session: s}
		})
	}
}

// track has the leader watch over a session from now on. The session gets one tick more than its time-out, in which
// its server closes the connection; see core/internal/lease.
func (n *Node) track(id int64, registered *session.Registration) {
	if n.leadsTerm.Load() != 0 && !n.migration.phase.follows() {
		n.tracker.Track(session.Due{Session: id, Epoch: registered.Epoch}, registered.After()+n.cfg.Tick, time.Now())
	}
}

// supersede ends the service of a session's earlier epoch on this node.
func (n *Node) supersede(id int64) {
	if old := n.served[id]; old != nil {
		old.End(fmt.Errorf("%w: its client has resumed it on another connection", sdk.ErrSessionClosed))
		delete(n.served, id)
		if n.parting[id].served != old {
			n.parting[id] = parting{served: old, left: make(chan struct{})}
		}
	}
}

func (n *Node) serveSession(id int64, registered *session.Registration, who []sdk.Identity) *session.Served {
	info := sdk.SessionInfo{ID: id, Password: registered.Password, Timeout: registered.After()}
	n.lastID++
	s := session.NewServed(sessionCore{n}, info, registered.Epoch, uint64(n.lastID), n.cfg.MaxUnanswered, who)
	s.Time(n.stopwatch)
	n.served[id], n.byID[n.lastID] = s, s
	return s
}
