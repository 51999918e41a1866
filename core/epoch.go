package core

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// The zxids of a cluster rise by one with each transaction. From feature level 2 on they also rise to a higher number when a
// leader begins its term, as in ZooKeeper: there begins an epoch. An epoch begins with the leader's clock in its upper bits.
// So a cluster that goes back to earlier data, in whatever way, gives no zxid twice: it was restored from a backup, it runs
// on a copy of an old data folder, or it was begun again with an empty one. Whoever has read a zxid that the present history
// lacks has read it from a history that was replaced (feed.Window.Replaced).

const (
	// clockShift leaves 10 bits below a millisecond. No cluster makes a thousand transactions in each millisecond of a term, so
	// zxids do not overtake the clock. They fit into the 53 bits of numbers in JSON.
	clockShift = 10
	// slack is how much the clocks of two leaders may differ, as a zxid: a minute.
	slack = 60_000 << clockShift
	// round is added, as often as needed, when zxids are further ahead of the clock, which was wrong before: 199 days. A small
	// step instead would give the same zxids again to a cluster that goes back to the same data twice.
	round = 1 << 44
	// latest is the last time that counts, in milliseconds.
	latest = 1 << 52
)

// epochAfter is the zxid after which an epoch begins that follows on a zxid, at a time in milliseconds since the Unix epoch.
func epochAfter(zxid, now int64) int64 {
	begin := min(max(now, 0), latest) << clockShift
	switch ahead := zxid - begin; {
	case ahead < 0:
	case ahead < slack || zxid > math.MaxInt64-round:
		begin = zxid + 1<<clockShift
	default:
		begin += (ahead/round + 1) * round
	}
	return begin
}

// continueAbove begins an epoch: the next transaction has a zxid above all that this cluster can have given before, and
// above a zxid that clients may have seen elsewhere, 0 for none. Who follows the changes and has read a zxid in between is
// told that changes are missing. Only Apply may call it, at feature level 2 or later. While the cluster follows a ZooKeeper
// ensemble, all zxids are those of the ensemble.
func (n *Node) continueAbove(seen int64) {
	if n.migration.phase.follows() {
		return
	}
	begin := epochAfter(max(n.zxid, seen), n.state.time)
	n.feed.BeginEpoch(n.zxid, begin)
	n.zxid = begin
}

// enterTerm begins an epoch with the first records of a leader's term.
func (n *Node) enterTerm(term uint64) {
	if n.level >= 2 && n.term != term {
		n.term = term
		n.continueAbove(0)
	}
}

// beginTerm has the term of this leader begin in the state, too, when no client writes. Clients that have seen newer data
// than there is after a restore could not connect before.
func (n *Node) beginTerm() {
	term := n.leadsTerm.Load()
	if term == 0 {
		return
	}
	if !n.begun(term) {
		_ = n.log.ProposeIn(term, txn.Append(nil, &txn.Txn{Kind: txn.Continue, Origin: n.cfg.ID})) // if it is lost, the next tick tries again
	}
}

// begun reports whether the epoch of a term has begun. At level 1 there are none to wait for.
func (n *Node) begun(term uint64) bool {
	n.mu.RLock()
	defer n.mu.RUnlock()
	return n.level < 2 || n.term == term
}

// aheadEvery is how often the log has it that clients are refused because they have seen newer data.
const aheadEvery = 10 * time.Second

// noteAhead logs that a client is refused because it has seen newer data than this node has. A follower may only be behind.
// A leader has everything unless it has just lost contact with its followers. So the client probably comes from another
// cluster, or from before a restore at feature level 1.
func (n *Node) noteAhead(login *sdk.Login) {
	term := n.leadsTerm.Load()
	if term != 0 && !n.begun(term) {
		return // the client finds higher zxids in a moment
	}
	now := time.Now()
	if last := n.aheadNoted.Load(); last != nil && now.Sub(*last) < aheadEvery || !n.aheadNoted.CompareAndSwap(last, &now) {
		return
	}
	level, text := slog.LevelInfo, "a client is refused, because it has seen newer data than this server has"
	if term != 0 {
		level, text = slog.LevelWarn, text+": it probably comes from another cluster, or from before a restore. Restart the client"
	}
	n.cfg.Logger.Log(context.Background(), level, text, "room", "core", "session", fmt.Sprintf("%#x", login.SessionID),
		"client_zxid", fmt.Sprintf("%#x", login.LastZxid), "zxid", fmt.Sprintf("%#x", n.lastZxid()))
}

// endReplaced ends the session of a client that has seen a history that was replaced, and reports whether it did. Its locks,
// watches and caches are worth nothing: the client has to begin again, as after an expiry.
func (n *Node) endReplaced(login *sdk.Login) bool {
	n.mu.RLock()
	_, replaced := n.feed.Replaced(login.LastZxid)
	registered := n.sessions.Get(login.SessionID)
	if !replaced || registered == nil || !registered.Opens(login.Password) {
		n.mu.RUnlock()
		return replaced
	}
	t := txn.Txn{Kind: txn.Expire, Origin: n.cfg.ID, Session: login.SessionID, Epoch: registered.Epoch}
	n.mu.RUnlock()
	n.cfg.Logger.Info("a session ends, because its client has seen changes that were undone by a restore", "room", "core",
		"session", fmt.Sprintf("%#x", login.SessionID), "client_zxid", fmt.Sprintf("%#x", login.LastZxid))
	_ = n.log.Propose(txn.Append(nil, &t)) // if it is lost, the session ends with its time-out
	return true
}
