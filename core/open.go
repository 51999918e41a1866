package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/internal/frontends"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/gate"
	"github.com/grove-coordination/grove/core/internal/lease"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// opener opens and resumes the sessions of this server's clients.
type opener struct {
	cfg         *Config
	logger      *slog.Logger
	store       *store.Store
	leadership  *leadership
	proposer    *proposer
	connections *connections
	sessions    *sessionCore
	gate        *gate.Gate
	leases      *lease.Renewer
	stopwatch   *session.Stopwatch // nil: requests are not timed. The state guards what it says of entries
	stopped     <-chan struct{}    // closed when the server stops

	levels     *levelRaiser
	firstAdmin *firstAdminAdder // nil without Config.FirstAdmin
	root       *rootCloser      // nil without Config.CloseRoot
	plugins    *frontends.Names
	pending    *pendingOpens
	turns      chan struct{} // has a token for each session that is being opened, see crowd.go
	wasRemoved atomic.Bool   // a change of the members has removed this node; it may have been added since

	aheadLog, refusedLog throttle
}

// Open implements sdk.Host. During an election it waits for the next leader.
func (n *Node) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	// The client may accept the last data of a member that has no leader, but not the gaps of a member that is catching up.
	if err := n.refusal(needData); err != nil && (!login.ReadOnly || !n.cfg.ReadOnly || n.isRetired() || n.hearsOtherLeader()) {
		return nil, err
	}
	return n.opener.open(ctx, login)
}

func (o *opener) open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	if err := gate.CheckLogin(&login); err != nil {
		return nil, err
	}
	if login.SessionID == 0 {
		return o.openInTurn(ctx, login)
	}
	// This member may be cut off, and the session's time is running.
	limited, cancel := context.WithCancel(ctx)
	defer cancel()
	timer := time.AfterFunc(o.agreed(login.Timeout)/3, func() {
		if o.leadership.LeaderTerm() == 0 {
			cancel()
		}
	})
	defer timer.Stop()
	s, err := o.openInTurn(limited, login)
	if errors.Is(err, context.Canceled) && ctx.Err() == nil {
		return nil, errElecting
	}
	return s, err
}

func (o *opener) openInTurn(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	if err := o.leadership.awaitElection(ctx, o.stopped); err != nil {
		return nil, err
	}
	if err := o.awaitTurn(ctx); err != nil {
		return nil, err
	}
	defer o.endTurn()
	if !o.gate.LoginHolds(login.Identities) {
		return nil, cmp.Or(o.leadership.NotServing(), fmt.Errorf("%w: %w", sdk.CodeAuthFailed, sdk.ErrRevoked)) // or it is too new
	}
	err := store.Get(o.store, func(s *fsm.State) error { return o.gate.CheckSessions(s, login.SessionID, login.Identities) })
	if err != nil {
		return nil, err
	}
	return o.tryOpen(ctx, login)
}

func (o *opener) tryOpen(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	if err := o.leadership.NotServing(); err != nil {
		if login.ReadOnly && o.cfg.ReadOnly && o.leadership.leaderless() >= readOnlyWait && !isPause(o.proposer.log.Trouble()) {
			return o.openReader(login, err)
		}
		return nil, err
	}
	if o.isRemoved() {
		return nil, fmt.Errorf("%w: %w", sdk.ErrNotServing, membership.ErrRemoved)
	}
	if why := o.store.Migration().Refusal(); why != nil {
		err := fmt.Errorf("%w: %w", sdk.ErrNotServing, why)
		if login.ReadOnly {
			return o.openReader(login, err)
		}
		o.noteRefused(&login, err)
		return nil, err
	}
	if login.LastZxid > o.store.Zxid() {
		o.sessions.CatchUp(true)
		if login.LastZxid > o.store.Zxid() {
			o.noteAhead(&login)
			return nil, sdk.ErrAhead
		}
	}
	if err := o.levels.awaitFounding(ctx); err != nil {
		return nil, err
	}
	if err := o.firstAdmin.ensure(ctx); err != nil {
		return nil, err
	}
	if err := o.root.ensureClosed(ctx); err != nil {
		return nil, err
	}
	t := txn.Txn{Kind: txn.Open, Timeout: o.agreed(login.Timeout).Milliseconds()}
	if login.SessionID == 0 {
		t.Password = randomPassword()
		return o.propose(ctx, t, &login)
	}
	if o.endReplaced(&login) || !o.mayResume(login) {
		return nil, sdk.ErrNoSession
	}
	o.replacePassword(login.SessionID)
	t.Kind, t.Session, t.Password = txn.Resume, login.SessionID, login.Password
	return o.propose(ctx, t, &login)
}

// openAsSuperuser opens a session for the server itself.
func (o *opener) openAsSuperuser(ctx context.Context) (sdk.Session, error) {
	t := txn.Txn{Kind: txn.Open, Timeout: o.cfg.MaxTimeout.Milliseconds(), Password: randomPassword()}
	return o.propose(ctx, t, &sdk.Login{Identities: []sdk.Identity{sdk.Super}})
}

// isRemoved reports whether this node was a member, and is none now.
func (o *opener) isRemoved() bool {
	return o.wasRemoved.Load() && !store.Get(o.store, func(s *fsm.State) bool { return s.IsMember(o.cfg.ID) })
}

// agreed is the time-out a client gets that wishes for one.
func (o *opener) agreed(wish time.Duration) time.Duration {
	return min(max(wish, o.cfg.MinTimeout), o.cfg.MaxTimeout)
}

// mayResume spares the log a password that cannot be right. One of a session that is not known here is for the log to
// decide: this node may be behind.
func (o *opener) mayResume(login sdk.Login) bool {
	return len(login.Password) == sdk.PasswordLen && store.Get(o.store, func(s *fsm.State) bool {
		registered := s.Sessions.Get(login.SessionID)
		return registered == nil || registered.Opens(s.CurrentPassword(login.SessionID, login.Password))
	})
}

// propose proposes the request and waits for its outcome.
func (o *opener) propose(ctx context.Context, t txn.Txn, login *sdk.Login) (sdk.Session, error) {
	outcome := o.pending.await(&t, login)
	defer o.pending.forget(t.Request)
	if err := o.proposer.Propose(ctx, t); err != nil {
		return nil, err
	}
	select {
	case got := <-outcome:
		if got.err != nil {
			return nil, got.err
		}
		o.plugins.Set(got.session.Info().ID, login.Frontend, login.Address)
		return got.session, nil
	case <-ctx.Done():
		o.pending.dropRequest(t.Request, outcome)
		return nil, ctx.Err()
	}
}

// complete gives a request of this server its outcome, and serves the session. The registration is nil if Apply has refused
// the request. The caller holds the state.
func (o *opener) complete(request uint64, id int64, registered *session.Registration) {
	o.pending.answer(request, func(w waiter) opened {
		if why := o.sessions.state.Migration.Refusal(); why != nil {
			return opened{err: fmt.Errorf("%w: %w", sdk.ErrNotServing, why)}
		}
		if registered == nil {
			return opened{err: sdk.ErrNoSession}
		}
		if err := o.gate.CheckSessions(o.sessions.state, w.login.SessionID, w.login.Identities); err != nil {
			return opened{err: err} // others have taken the room meanwhile, and the session expires
		}
		s := o.serve(w.login, sdk.SessionInfo{ID: id, Password: registered.Password, Timeout: registered.After()}, registered.Epoch)
		s.SetLease(o.leases.Add(s, id, registered.After(), w.since))
		return opened{session: s}
	})
}

// serve connects a client to its session. The caller holds the state.
func (o *opener) serve(login *sdk.Login, info sdk.SessionInfo, epoch uint32) *session.Served {
	gated := o.gate.Open(login, info)
	who, valid := gated.Identify(login.Identities)
	gated.Welcome(login.Identities, who)
	info.Guarded = !login.Require.Admits(nil)
	s := o.connections.add(gated, func(watcher uint64) *session.Served {
		return session.NewServed(gatedCore{o.sessions, gated}, info, epoch, watcher, o.cfg.MaxUnanswered, who)
	})
	s.Time(o.stopwatch)
	gated.OnGiveUp(s.End)
	if !valid {
		s.End(errRevoked)
	}
	return s
}
