package core

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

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
