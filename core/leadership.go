package core

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/internal/lease"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/sdk"
)

// Lead implements replica.Machine. Every session gets its full time-out afresh: nothing expires because of an
// election.
func (n machine) Lead(term uint64) {
	n.lead(term)
	n.migrated.signal()
	n.noteLeader(term)
	n.nudge()
}

func (n *Node) lead(term uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.tracker.Reset()
	n.leadsTerm.Store(term)
	if n.zxid == 0 {
		select {
		case n.founded <- struct{}{}:
		default:
		}
	}
	for _, id := range n.sessions.IDs() {
		n.track(id, n.sessions.Get(id))
	}
	n.resumeServing()
	n.cfg.Logger.Info("serving clients as the leader", "room", "core", "term", term, "sessions", n.sessions.Len())
}

// Follow implements replica.Machine. Without a leader this node has no quorum, so it ends the sessions: their clients look
// for another server.
func (n machine) Follow(leader string, term uint64) {
	n.leadsTerm.Store(0)
	n.migrated.signal()
	n.tracker.Reset()
	if leader != "" {
		n.mu.Lock()
		n.resumeServing()
		n.mu.Unlock()
		n.noteLeader(term)
		n.nudge()
		n.cfg.Logger.Info("serving clients as a follower", "room", "core", "leader", leader, "term", term)
		return
	}
	n.leaderTerm.Store(0)
	n.noteLeaderless()
	n.refuse(errNoLeader)
	n.failAll(fmt.Errorf("%w: %w", sdk.ErrNotServing, errNoLeader))
	why := fmt.Errorf("%w: %w", sdk.ErrSessionClosed, errNoLeader)
	n.endEach(func(s *session.Served) {
		if s.Info().ID != n.keptSession.Load() {
			s.End(why)
		}
		n.noteLeaderless() // the log tells of the next leader only after this call, so returning clients wait from its end
	})
}

// noteLeader notes that this node has a leader in a term. No session has to be kept without a leader any more.
func (n *Node) noteLeader(term uint64) {
	n.keptSession.Store(0)
	n.hadLeader.Store(true)
	if n.leaderTerm.Swap(term) == 0 && n.cfg.Timings.Election != nil {
		n.cfg.Timings.Election(n.leaderless())
	}
}

// noteLeaderless notes when this node lost its leader.
func (n *Node) noteLeaderless() {
	now := time.Now()
	n.leaderlessSince.Store(&now)
}

// readOnlyWait is how long a node is without a leader before it opens read-only sessions, as in ZooKeeper. An election
// seldom takes a second: no client gets a read-only session during an election and loses it again at once.
const readOnlyWait = 2 * time.Second

// leaderless returns for how long this node has had no leader. Call it only while the node does not serve.
func (n *Node) leaderless() time.Duration { return time.Since(*n.leaderlessSince.Load()) }

var errNoLeader = errors.New("the cluster has no leader")

// Lost implements replica.Machine. Writes that this node has proposed, and that are not applied yet, may be lost. Lost ends
// the sessions that wait for such a write: their clients reconnect and read what became of it. The log calls Follow("")
// next, which ends the other sessions.
func (n machine) Lost(err error) {
	err = fmt.Errorf("%w: %w", sdk.ErrSessionClosed, err)
	n.memory.window.Clear()
	n.failAll(fmt.Errorf("%w: %w: %w", sdk.ErrNotServing, errNoLeader, err))
	n.endEach(func(s *session.Served) { s.EndWaiting(err) })
}

// endAll ends the service of every session on this node.
func (n *Node) endAll(why error) {
	for _, s := range n.servedHere() {
		s.End(why)
	}
}

// servedHere lists the sessions served by this node. A session's own lock is taken before watchMu, so nothing is done
// with them while the list is made.
func (n *Node) servedHere() []*session.Served {
	n.mu.RLock()
	defer n.mu.RUnlock()
	n.watchMu.Lock()
	defer n.watchMu.Unlock()
	return slices.Collect(maps.Values(n.served))
}

// Report implements replica.Machine: on the leader, a node tells which of its sessions were heard of.
func (n machine) Report(_ string, data []byte) {
	n.tracker.Heard(lease.DecodeReport(data), time.Now())
}
