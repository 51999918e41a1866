package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/base/poll"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/replica/question"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// leadership holds what a server knows about the leader, and so whether it serves. It needs no lock.
type leadership struct {
	ownTerm         atomic.Uint64             // the term in which this node leads, 0 while it does not
	leaderTerm      atomic.Uint64             // the term of the leader that this node has, which may be itself; 0: none
	hasServed       atomic.Bool               // since it was opened, so it has caught up with a leader
	leaderlessSince atomic.Pointer[time.Time] // when this node lost its leader, or was opened
	serving         atomic.Pointer[error]     // nil while serving, else why not
	servingChanged  change                    // the node has begun or ceased to serve
	leaderChanged   change                    // leaderTerm has got a leader
	lastTerm        atomic.Uint64             // of the last leader that this node had
	ledLast         atomic.Bool               // that leader was this node
	changes         atomic.Uint64             // of lastTerm

	outage sdk.OutageSignal // see outages

	onElection func(time.Duration) // Timings.Election
}

var errNoLeader = errors.New("this member has no leader")

var errElecting = fmt.Errorf("%w: %w", sdk.ErrNotServing, errNoLeader)

// errStopping is why a node that is being closed does not serve. It stays: what the log still tells of leaders changes
// nothing.
var errStopping = errors.New("it is stopping")

func newLeadership(onElection func(time.Duration)) *leadership {
	l := &leadership{onElection: onElection}
	l.noteLeaderless()
	l.refuse(errors.New("it is starting, and has no leader yet"))
	return l
}

// OwnTerm returns the term in which this server leads, or 0.
func (l *leadership) OwnTerm() uint64 { return l.ownTerm.Load() }

// LeaderTerm returns the term of the current leader, or 0 if there is none.
func (l *leadership) LeaderTerm() uint64 { return l.leaderTerm.Load() }

// NotServing returns nil while the server serves, and otherwise sdk.ErrNotServing with the reason.
func (l *leadership) NotServing() error {
	if why := l.serving.Load(); why != nil {
		return fmt.Errorf("%w: %w", sdk.ErrNotServing, *why)
	}
	return nil
}

// stop ends serving for good.
func (l *leadership) stop() {
	l.serving.Store(&errStopping)
	l.outage.Set(sdk.OutageStopping)
}

// hopeless returns the outage for which requests should not wait for a leader, or nil.
func (l *leadership) hopeless() error {
	if outage, _ := l.outage.Current(); outage != sdk.NoOutage && outage != sdk.OutageStarting && l.serving.Load() != nil {
		return outage
	}
	// The member has sent lease renewals away. etcd's clients log in again before they renew, and a login needs the leader.
	if why := l.serving.Load(); why != nil && *why == errNoLeader && l.hasServed.Load() {
		return sdk.OutageCutOff
	}
	return nil
}

// refuse stops serving: no session is opened until serving is resumed.
func (l *leadership) refuse(why error) { l.become(&why) }

// become notes why the node does not serve, nil when it does, unless it is being closed.
func (l *leadership) become(why *error) {
	if why == nil {
		l.hasServed.Store(true)
	}
	for old := l.serving.Load(); old != &errStopping && !l.serving.CompareAndSwap(old, why); {
		old = l.serving.Load()
	}
	l.servingChanged.signal()
}

// noteLeader notes that this node has a leader in a term.
func (l *leadership) noteLeader(term uint64) {
	defer l.leaderChanged.signal()
	l.ledLast.Store(l.OwnTerm() == term)
	if l.lastTerm.Swap(term) != term {
		l.changes.Add(1)
	}
	if l.leaderTerm.Swap(term) == 0 && l.onElection != nil {
		l.onElection(l.leaderless())
	}
}

// awaitElection waits while this node has no leader and still keeps its clients. It fails if ctx ends first.
func (l *leadership) awaitElection(ctx context.Context, stopped <-chan struct{}) error {
	for {
		elected, gaveUp := l.leaderChanged.wait(), l.servingChanged.wait() // first, so that no change is missed
		if l.LeaderTerm() != 0 || l.NotServing() != nil {
			return nil
		}
		select {
		case <-elected:
		case <-gaveUp:
		case <-stopped:
			return l.NotServing()
		case <-ctx.Done():
			return errElecting
		}
	}
}

// loseLeader notes that this server has no leader.
func (l *leadership) loseLeader() {
	l.leaderTerm.Store(0)
	l.noteLeaderless()
}

// noteLeaderless notes when this node lost its leader.
func (l *leadership) noteLeaderless() {
	now := time.Now()
	l.leaderlessSince.Store(&now)
}

// readOnlyWait is how long a node is without a leader before it opens read-only sessions, as in ZooKeeper. While it keeps
// its clients for an election it opens none either, because those would end at once.
const readOnlyWait = 2 * time.Second

// leaderless returns for how long this node has had no leader. Call it only while the node does not serve.
func (l *leadership) leaderless() time.Duration { return time.Since(*l.leaderlessSince.Load()) }

// leaderWait returns how long a member without a leader keeps its clients: enough for several rounds of an election.
func (c *Config) leaderWait() time.Duration { return max(sdk.OutageDelay, 6*c.raftTimeout()) }

// election decides what becomes of the clients of a member that has lost its leader. The member cannot tell an election
// from being cut off. So it keeps each client only as long as that client could still keep its session or lease elsewhere.
// The sender calls one method at a time.
type election struct {
	*Node
	shortestTTL time.Duration // of the clients' leases; 0: there is no lease
	scannedAt   int64         // the zxid at which shortestTTL was computed
}

var errSentAway = fmt.Errorf("%w: %w", sdk.ErrSessionClosed, errNoLeader)

// unwell reports whether the cause lies with this member, so that its clients need not wait for the next leader.
func (e *election) unwell() bool {
	log, trouble := e.log.Status(), e.log.Trouble()
	return trouble != "" && trouble != replica.NoQuorum || log.DiskError != nil || log.Halted != nil ||
		errors.Is(log.NoLeader, membership.ErrRemoved) || e.opener.isRemoved()
}

// dismissUrgent closes the connections of the sessions that have only a third of their timeout left. When leases are
// at risk, it also closes the connections that renew leases. It then refuses new sessions, because frontends open sessions
// for renewals.
func (e *election) dismissUrgent() {
	atRisk := e.leasesAtRisk()
	if atRisk && e.leadership.NotServing() == nil {
		e.refuseSessions()
	}
	e.connections.endEach(func(s *session.Served) {
		if s.MustMove() || atRisk && s.RenewsLeases() {
			e.dismiss(s)
		}
	})
}

// leasesAtRisk reports whether the member has had no leader for a third of the shortest lease. Clients usually renew after
// the first third, so they have the last third to find another member. A new term proves that the member reaches a majority.
func (e *election) leasesAtRisk() bool {
	log := e.log.Status()
	silence := e.leadership.leaderless()
	if !e.leadership.ledLast.Load() { // while a leader steps down, raft still reports the contact from before its term
		silence = max(silence, time.Since(log.LeaderContact))
	}
	if log.Term > e.leadership.lastTerm.Load() || silence < replica.Slowed(2*max(e.cfg.ElectionTimeout, e.cfg.raftTimeout())) {
		return false
	}
	e.store.View(e.scanLeases)
	return e.shortestTTL > 0 && silence >= e.shortestTTL/3
}

// scanLeases updates shortestTTL if the state has changed, which is rare without a leader.
func (e *election) scanLeases(s *fsm.State) {
	if s.Zxid == e.scannedAt {
		return
	}
	e.shortestTTL, e.scannedAt = 0, s.Zxid
	for lease := range tree.ClientLeases(s.Tree) {
		ttl := time.Duration(lease.TTL) * time.Millisecond
		if e.shortestTTL == 0 || ttl < e.shortestTTL {
			e.shortestTTL = ttl
		}
	}
}

// refuseSessions opens no more sessions until the member has a leader.
func (e *election) refuseSessions() {
	e.leadership.refuse(errNoLeader)
	e.opener.pending.failAll(errElecting)
}

// giveUp stops serving, and closes all connections.
func (e *election) giveUp() {
	e.refuseSessions()
	e.proposer.lost.Add(e.proposedWrites())
	e.accounts.failAll()
	e.connections.endEach(e.dismiss)
}

// dismiss closes a connection, unless it waits only for its change of the members.
func (e *election) dismiss(s *session.Served) {
	if e.reconfig.Keeps(s.Info().ID) {
		s.EndWaiting(errSentAway)
		return
	}
	s.End(errSentAway)
}

// successorSyncTime is how long a member may take to apply the committed entries, if it is to become the leader.
const successorSyncTime = time.Second

// moveTime limits how long moveLeader waits for the next leader.
const moveTime = 10 * time.Second

// moveLeader hands the leadership to a member, and waits until this server serves under it.
func (n *Node) moveLeader(ctx context.Context, to string) error {
	ctx, cancel := context.WithTimeout(ctx, n.cfg.scale().Of(moveTime))
	defer cancel()
	term := n.leadership.OwnTerm()
	if term == 0 {
		return fmt.Errorf("%w: this member does not lead", sdk.ErrNotServing)
	}
	if to == n.cfg.ID {
		return nil
	}
	if !n.moving.CompareAndSwap(false, true) {
		return errors.New("another leadership transfer is in progress")
	}
	defer n.moving.Store(false)
	if err := n.checkSuccessor(ctx, to); err != nil {
		return err
	}
	transfer := func(ctx context.Context) error { return n.log.HandOverTo(ctx, to) }
	if err := n.handover.Run(ctx, term, transfer); errors.Is(err, replica.ErrNoVoter) {
		return fmt.Errorf("%w: %w", sdk.CodeBadArguments, err)
	} else if err != nil {
		return fmt.Errorf("transfer the leadership to %s: %w", to, err)
	}
	return n.awaitSuccessor(ctx, term, to)
}

// awaitSuccessor waits for the leader that follows a term, and returns an error unless that leader is the member to.
func (n *Node) awaitSuccessor(ctx context.Context, term uint64, to string) error {
	for changed := n.leadership.leaderChanged.wait(); n.leadership.LeaderTerm() <= term; changed = n.leadership.leaderChanged.wait() {
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("%s has not taken the leadership: %w", to, ctx.Err())
		}
	}
	if leader := n.log.Status().Leader; leader != to {
		return fmt.Errorf("%s has lost the election to %q", to, leader)
	}
	return nil
}

// requestLeader is moveLeader on any member. A follower forwards the request to the leader.
func (n *Node) requestLeader(ctx context.Context, to string) error {
	ctx, cancel := context.WithTimeout(ctx, n.cfg.scale().Of(moveTime))
	defer cancel()
	if err := n.log.Sync(ctx); err != nil { // the leader that this member knows may have been replaced
		return fmt.Errorf("no leader answers: %w", err)
	}
	term, leader := n.leadership.LeaderTerm(), n.log.Status().Leader
	switch leader {
	case "":
		return errors.New("this member has no leader")
	case to:
		return nil
	case n.cfg.ID:
		return n.moveLeader(ctx, to)
	}
	_, err := n.log.Call(ctx, leader, question.MoveLeader, []byte(to))
	if err != nil {
		return err
	}
	return n.awaitSuccessor(ctx, term, to)
}

// answerMoveLeader carries out a request that another member has authorized. That member also audits it.
func (n *Node) answerMoveLeader(ctx context.Context, to []byte) ([]byte, error) {
	return nil, n.moveLeader(ctx, string(to))
}

// checkSuccessor returns why a member cannot lead now. It runs before the handover, so that a refusal delays no write.
func (n *Node) checkSuccessor(ctx context.Context, id string) error {
	members := n.log.Status().Members
	i := slices.IndexFunc(members, func(m cluster.Member) bool { return m.ID == id })
	if i < 0 {
		return fmt.Errorf("%w: %q is not a member", sdk.CodeBadArguments, id)
	}
	if members[i].Observer {
		return fmt.Errorf("%w: %s is an observer, and only a voter can lead", sdk.CodeBadArguments, id)
	}
	ctx, cancel := context.WithTimeout(ctx, n.cfg.scale().Of(2*successorSyncTime))
	defer cancel()
	lag, err := n.log.Call(ctx, id, question.Lag, nil)
	if err != nil {
		return fmt.Errorf("%s does not answer: %w", id, err)
	}
	if len(lag) > 0 {
		return fmt.Errorf("%s lags behind the leader: %s", id, lag)
	}
	return nil
}

// answerLag returns nothing once this member has applied all committed entries, or else the reason.
func (n *Node) answerLag(ctx context.Context, _ []byte) ([]byte, error) {
	limit := n.cfg.scale().Of(successorSyncTime)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := n.log.Sync(ctx)
	switch {
	case err == nil:
		return nil, nil
	case ctx.Err() != nil:
		return fmt.Appendf(nil, "it has not caught up within %v", limit), nil
	}
	return []byte(err.Error()), nil
}

// A need says how recent the state of a member must be for a call. Each need includes the needs before it.
type need int

const (
	// needAccounts is for logins and status, which operators need on a retired member too. Any other member must have caught
	// up once since its start. Until then it has only a snapshot, which is older than the data that it has already served.
	needAccounts need = iota
	// needData is for reads that may be stale, such as etcd's serializable reads. A retired member refuses them.
	needData
	// needRecentData is for reads of a client that has not accepted stale data. The member must serve, and must not lag.
	needRecentData
)

var errBehind = errors.New("it has not caught up with the leader yet")

// mayAnswer decides whether the member answers a call from its state. Its error wraps sdk.ErrNotServing.
// A member that is starting lets the call wait for its first election.
func (n *Node) mayAnswer(ctx context.Context, wanted need) error {
	if n.isStarting() && !n.isRetired() {
		if err := n.awaitStart(ctx); err != nil {
			return err
		}
	}
	return n.refusal(wanted)
}

// refusal works like mayAnswer, and does not wait.
func (n *Node) refusal(wanted need) error {
	switch {
	case n.isRetired() && wanted == needAccounts:
		return nil
	case n.isRetired():
		return sdk.OutageRetired
	case n.isStarting():
		return cmp.Or(n.notServing(), errElecting)
	case wanted < needRecentData:
		return nil
	}
	if err := n.notServing(); err != nil {
		return err
	}
	if n.leadership.OwnTerm() == 0 && !n.log.IsRecent() { // as after a pause of the process, which no outage reports yet
		return fmt.Errorf("%w: %w", sdk.ErrNotServing, errBehind)
	}
	return nil
}

// awaitStart waits until the member has caught up, or has an outage. The only voter waits as long as it replays its log,
// because its callers have no other member. A refusal takes a moment, so a frontend that calls again at once does not spin.
func (n *Node) awaitStart(ctx context.Context) error {
	for waited := false; ; waited = true {
		changed := n.leadership.servingChanged.wait() // first, so that no change is missed
		outage, _ := n.leadership.outage.Current()
		givesUp := outage != sdk.NoOutage && (outage != sdk.OutageStarting || !n.startsAlone())
		if !n.isStarting() || waited && givesUp {
			return nil
		}
		select {
		case <-changed:
		case <-time.After(outageInterval):
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", cmp.Or(n.notServing(), errElecting), ctx.Err())
		}
	}
}

// startsAlone reports whether the member is the only voter, and nothing keeps it from leading.
func (n *Node) startsAlone() bool {
	log := n.log.Status()
	voters := slices.DeleteFunc(slices.Clone(log.Members), func(m cluster.Member) bool { return m.Observer })
	return len(voters) == 1 && voters[0].ID == n.cfg.ID && n.log.Trouble() == "" && cmp.Or(log.DiskError, log.Halted, log.NoLeader) == nil
}

// isStarting reports whether the member has not caught up with a leader since it was opened.
func (n *Node) isStarting() bool { return !n.leadership.hasServed.Load() }

// isRetired reports whether a rescue has replaced the cluster. The node then refuses every read, also while it stops.
func (n *Node) isRetired() bool { return n.log.Trouble() == replica.Retired }

// notServing works like leadership.NotServing, and also knows of a leader that the member does not follow yet.
func (n *Node) notServing() error {
	err := n.leadership.NotServing()
	if err != nil && !errors.Is(err, errStopping) && n.hearsOtherLeader() {
		return fmt.Errorf("%w: %w", sdk.ErrNotServing, errBehind)
	}
	return err
}

// hearsOtherLeader reports whether the heartbeats of another member arrive.
func (n *Node) hearsOtherLeader() bool {
	leader := n.log.Status().Leader
	return leader != "" && leader != n.cfg.ID
}

const (
	outageInterval = 100 * time.Millisecond // between two checks of a member that has no leader

	// A member that stops waits until its sessions have been idle for idleTime, but no longer than drainTime.
	idleTime  = 20 * time.Millisecond
	drainTime = time.Second
)

// AwaitOutage implements sdk.Host.
func (n *Node) AwaitOutage(ctx context.Context, known sdk.Outage) (sdk.Outage, error) {
	return n.leadership.outage.Await(ctx, func(now sdk.Outage) bool { return now != known })
}

// outages decides when the frontends of this member must send their clients away.
type outages struct {
	leadership *leadership // has the signal
	opener     *opener
	shortage   shortage
	log        log
}

// run keeps the signal up to date until ctx ends.
func (o outages) run(ctx context.Context) {
	for {
		changed := o.leadership.servingChanged.wait()
		outage := o.find()
		o.leadership.outage.Set(outage)
		if refusesReaders(outage) {
			o.opener.store.Update(func(*fsm.Machine) { o.opener.connections.endReaders(errors.Join(sdk.ErrSessionClosed, outage)) })
		}
		var again <-chan time.Time
		if outage != sdk.NoOutage || o.leadership.NotServing() != nil {
			again = time.After(outageInterval)
		}
		select {
		case <-changed:
		case <-again:
		case <-ctx.Done():
			return
		}
	}
}

// refusesReaders reports whether an outage also ends the sessions that only read.
func refusesReaders(outage sdk.Outage) bool { return outage != sdk.NoOutage && !outage.Leaderless() }

// find returns the present state.
func (o outages) find() sdk.Outage {
	if o.log.Trouble() == replica.Retired {
		return sdk.OutageRetired
	}
	if o.opener.isRemoved() {
		return sdk.OutageRemoved
	}
	if o.leadership.NotServing() == nil {
		return sdk.NoOutage
	}
	before, _ := o.leadership.outage.Current()
	switch log, trouble := o.log.Status(), o.log.Trouble(); {
	case errors.Is(log.NoLeader, membership.ErrRemoved):
		return sdk.OutageRemoved
	case isPause(trouble) && strings.HasSuffix(o.shortage.pauseReason(trouble, log), sdk.Paused):
		return sdk.OutagePaused
	case errors.Is(log.Halted, replica.ErrStateDiffers):
		return sdk.OutageRepairing
	case o.leadership.leaderless() < sdk.OutageDelay:
		return before
	case !o.leadership.hasServed.Load():
		return sdk.OutageStarting
	}
	return sdk.OutageCutOff
}

// drain signals that the member stops, and gives the frontends time to answer what they have read.
func (o outages) drain(ctx context.Context) {
	o.leadership.outage.Set(sdk.OutageStopping)
	busy := time.Now()
	poll.Until(ctx, drainTime, func() bool {
		if slices.ContainsFunc(o.opener.connections.list(), (*session.Served).Busy) {
			busy = time.Now()
		}
		return time.Since(busy) >= idleTime
	})
}

// PrepareStop lets the node close without failing a request. A pod waits until that takes no majority from a StatefulSet
// that shrinks, and reports whether it has left the cluster for that. Otherwise a leader hands over, and the node signals
// sdk.OutageStopping. The caller then ends the frontends, and calls Close.
func (n *Node) PrepareStop(ctx context.Context) (left bool) {
	if n.log.PrepareStop(ctx) {
		return true
	}
	if term := n.leadership.OwnTerm(); term != 0 && len(n.store.OtherMembers(n.cfg.ID)) > 0 {
		_ = n.handover.Run(ctx, term, n.log.HandOver) // Close tries again, and logs the failure
	}
	n.outages.drain(ctx)
	return false
}
