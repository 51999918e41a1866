package core

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/grove-coordination/grove/core/admin/control"
	"github.com/grove-coordination/grove/core/admin/frontends"
	"github.com/grove-coordination/grove/core/limits/gate"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/session/lease"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/txn"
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
	turns      chan struct{} // has a token for each session that is being opened, see awaitTurn
	wasRemoved atomic.Bool   // a change of the members has removed this node; it may have been added since

	aheadLog, refusedLog throttle
}

// Open implements sdk.Host. During an election it waits for the next leader.
func (n *Node) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	// The client may accept the last data of a member that has no leader, but not the gaps of a member that is catching up.
	if err := n.refusal(needData); err != nil {
		if !login.ReadOnly || !n.cfg.ReadOnly || n.isRetired() || n.hearsOtherLeader() || !n.levels.mayShowState() {
			return nil, err
		}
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
			if err := o.gate.CheckStart(login.Identities); err != nil {
				return nil, err
			}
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

// opened is the outcome of a request to open or resume a session.
type opened struct {
	session *session.Served
	err     error
}

// waiter is who waits for such an outcome, and whom it is for.
type waiter struct {
	outcome chan opened // of capacity one
	login   *sdk.Login
	since   time.Time // before the request entered the log
}

// pendingOpens holds the requests to open or resume a session that are in the log and not applied yet.
type pendingOpens struct {
	mu      sync.Mutex // guards the fields below; taken after the state
	waiting map[uint64]waiter
	request uint64 // number of the last one; begins with the clock, for the log may hold those of an earlier run
}

func newPendingOpens() *pendingOpens {
	return &pendingOpens{waiting: make(map[uint64]waiter), request: uint64(time.Now().UnixNano())}
}

// await numbers a request and prepares for its outcome, of which there is at most one.
func (p *pendingOpens) await(t *txn.Txn, login *sdk.Login) <-chan opened {
	w := waiter{outcome: make(chan opened, 1), login: login, since: time.Now()}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.request++
	t.Request = p.request
	p.waiting[t.Request] = w
	return w.outcome
}

func (p *pendingOpens) forget(request uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.waiting, request)
}

// dropRequest forgets a request whose client no longer waits. If the node has opened the session already, it stops serving
// it, and the session expires.
func (p *pendingOpens) dropRequest(request uint64, outcome <-chan opened) {
	p.forget(request)
	select {
	case o := <-outcome:
		if o.session != nil {
			_ = o.session.Close() // never fails
		}
	default:
	}
}

// answer gives a request its outcome, which is made only when someone still waits for it.
func (p *pendingOpens) answer(request uint64, outcome func(waiter) opened) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if w, ok := p.waiting[request]; ok {
		delete(p.waiting, request)
		w.outcome <- outcome(w)
	}
}

// failAll answers every request with err: what they wait for may be lost.
func (p *pendingOpens) failAll(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for request, w := range p.waiting {
		delete(p.waiting, request)
		w.outcome <- opened{err: err}
	}
}

// When a member dies or is cut off, all its clients resume their sessions at once. Go has no priorities: if a node woke the
// goroutines of tens of thousands of clients at once, raft's heartbeats would wait behind them for longer than their
// time-out. So a node ends and opens sessions some at a time.

const (
	maxOpening  = 128 // sessions that wait for a leader or for the log; further ones wait for their turn
	endTogether = 32  // sessions that are ended before their frontends get to close the connections
)

// awaitTurn waits until fewer than maxOpening sessions are being opened. Without an error, the caller must call endTurn.
func (o *opener) awaitTurn(ctx context.Context) error {
	select {
	case o.turns <- struct{}{}:
		return nil
	case <-ctx.Done():
		return cmp.Or(o.leadership.NotServing(), ctx.Err())
	}
}

func (o *opener) endTurn() { <-o.turns }

// endEach calls end for every session that this node serves, and lets other goroutines run in between.
func (c *connections) endEach(end func(*session.Served)) {
	for i, s := range c.list() {
		if end(s); (i+1)%endTogether == 0 {
			runtime.Gosched()
		}
	}
}

// throttle limits how often a line is logged.
type throttle struct{ last atomic.Pointer[time.Time] }

// due reports whether the interval has passed since it last returned true.
func (t *throttle) due(interval time.Duration) bool {
	now, last := time.Now(), t.last.Load()
	return (last == nil || now.Sub(*last) >= interval) && t.last.CompareAndSwap(last, &now)
}

// The shortest intervals between two lines about clients that have seen newer data, and about clients during a migration.
const (
	aheadEvery   = 10 * time.Second
	refusedEvery = 30 * time.Second
)

// noteRefused logs that a client was refused because of a migration.
func (o *opener) noteRefused(login *sdk.Login, why error) {
	if o.refusedLog.due(refusedEvery) {
		o.logger.Warn("a client was refused", append([]any{"why", why}, describe(login.Identities)...)...)
	}
}

// noteAhead logs that a client is refused because it has seen newer data than this node has. A follower may only be behind.
// A leader has everything unless it has just lost contact with its followers. So the client probably comes from another
// cluster, or from before a restore at feature level 1.
func (o *opener) noteAhead(login *sdk.Login) {
	term := o.leadership.OwnTerm()
	if term != 0 && !store.Get(o.store, func(s *fsm.State) bool { return s.InTerm(term) }) {
		return // the client finds higher zxids in a moment
	}
	if !o.aheadLog.due(aheadEvery) {
		return
	}
	level, text := slog.LevelInfo, "a client is refused, because it has seen newer data than this server has"
	if term != 0 {
		level, text = slog.LevelWarn, text+": it probably comes from another cluster, or from before a restore. Restart the client"
	}
	o.logger.Log(context.Background(), level, text, "session", fmt.Sprintf("%#x", login.SessionID),
		"client_zxid", fmt.Sprintf("%#x", login.LastZxid), "zxid", fmt.Sprintf("%#x", o.store.Zxid()))
}

// endReplaced ends the session of a client that has seen a history that was replaced, and reports whether it has seen one.
// Its locks, watches and caches are worth nothing: the client has to begin again, as after an expiry.
func (o *opener) endReplaced(login *sdk.Login) (replaced bool) {
	o.store.View(func(s *fsm.State) { _, replaced = s.Feed.Replaced(login.LastZxid) })
	if !replaced {
		return false
	}
	if registered, known := o.store.Session(login.SessionID); known && registered.Opens(login.Password) {
		o.logger.Info("a session ends, because its client has seen changes that were undone by a restore",
			"session", fmt.Sprintf("%#x", login.SessionID), "client_zxid", fmt.Sprintf("%#x", login.LastZxid))
		// If the record is lost, the session ends with its timeout.
		_ = o.proposer.try(txn.Txn{Kind: txn.Expire, Session: login.SessionID, Epoch: registered.Epoch})
	}
	return true
}

// After a migration, sessions exchange the passwords that ZooKeeper gave them for random ones; see package fsm.

func randomPassword() []byte {
	password := make([]byte, sdk.PasswordLen)
	rand.Read(password)
	return password
}

// replacePassword gives a session that is about to be resumed a random password, if it still has a derived one.
func (o *opener) replacePassword(id int64) {
	if store.Get(o.store, func(s *fsm.State) bool { return s.NeedsRandomPassword(id) }) {
		_ = o.proposer.try(txn.Txn{Kind: txn.Renew, Session: id, Password: randomPassword()}) // if it is lost, the next resume tries again
	}
}

// confirmPasswords invalidates the derived passwords of clients that know their random ones: they have resumed their session
// since, and have sent a request after the reply.
func (o *opener) confirmPasswords() {
	var resumed []*session.Served
	c := o.connections
	c.view(func() {
		for id, epoch := range c.state.RenewedSessions() {
			if served := c.served[id]; served != nil && served.Epoch() > epoch {
				resumed = append(resumed, served)
			}
		}
	})
	for _, s := range resumed {
		if s.Answered() {
			_ = o.proposer.try(txn.Txn{Kind: txn.Renew, Session: s.Info().ID, Epoch: s.Epoch()}) // if it is lost, the next tick tries again
		}
	}
}

// errServesAgain ends the sessions that only read.
var errServesAgain = fmt.Errorf("%w: the cluster has a leader again", sdk.ErrSessionClosed)

// openReader opens a session that reads what this node last applied, while there is no quorum; why says that there is
// none. A session the node knows is shown as it is and lives on; any other ends with its connection.
func (o *opener) openReader(login sdk.Login, why error) (s sdk.Session, err error) {
	o.store.Update(func(m *fsm.Machine) {
		var info sdk.SessionInfo
		if info, err = o.readerInfo(&m.State, login, why); err == nil {
			if login.Frontend != "" {
				o.plugins.Set(info.ID, login.Frontend, login.Address)
			}
			s = o.serve(&login, info, 0)
		}
	})
	return s, err
}

// readerInfo checks the login of a read-only client, and returns its session. The caller holds the state.
func (o *opener) readerInfo(state *fsm.State, login sdk.Login, why error) (info sdk.SessionInfo, err error) {
	outage, _ := o.leadership.outage.Current()
	switch notServing := o.leadership.NotServing(); {
	case refusesReaders(outage):
		return info, why
	case notServing == nil && !state.Migration.Follows(): // meanwhile: the client comes again, and gets a session
		return info, fmt.Errorf("%w: %w", sdk.ErrNotServing, errServesAgain)
	case login.LastZxid > state.Zxid:
		return info, sdk.ErrAhead
	}
	info = sdk.SessionInfo{ID: login.SessionID, Timeout: o.agreed(login.Timeout), ReadOnly: true}
	switch registered := state.Sessions.Get(login.SessionID); {
	case login.SessionID == 0:
		info.ID = strangeID()
		rand.Read(info.Password[:])
	case registered == nil || !registered.Opens(state.CurrentPassword(login.SessionID, login.Password)):
		return info, sdk.ErrNoSession
	default:
		info.Password = registered.Password
	}
	return info, nil
}

// strangeID is an id that no session of the cluster ever has: those are zxids, which are positive.
func strangeID() int64 {
	var b [8]byte
	rand.Read(b[:])
	return int64(binary.BigEndian.Uint64(b[:]) | 1<<63)
}

// EndSession implements sdk.Host. The audit log names the super identity as the operator.
func (n *Node) EndSession(ctx context.Context, id int64) error {
	return n.EndSessionAs(ctx, sdk.Operator{Identities: []sdk.Identity{sdk.Super}}, id)
}

// EndSessionAs implements sdk.Host.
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
