package core

import (
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// Apply implements replica.Machine: it decodes a batch, then takes the state once for all of it. A batch with a record that
// cannot be read is not applied.
func (n machine) Apply(batch []replica.Entry) error {
	decoder := batchDecoders.Get().(*batchDecoder)
	defer decoder.release()
	txns, err := decoder.decode(batch)
	if err != nil {
		return err
	}
	arrived := session.Elapsed()
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, e := range batch {
		n.timeEntry(e.Index, arrived)
		if err := n.applyEntry(&e, txns[:len(e.Records)]); err != nil {
			return err
		}
		txns = txns[len(e.Records):]
	}
	n.noteSteady()
	n.memory.applied(batch, n.tree)
	n.tracker.Heard(n.wrote, time.Now())
	n.wrote = n.wrote[:0]
	n.wakeFeedReaders()
	return nil
}

// prefetchTogether is for how many records the tree's index is loaded at a time.
const prefetchTogether = 32

// applyEntry applies the decoded records of an entry.
func (n *Node) applyEntry(e *replica.Entry, txns []txn.Txn) error {
	txns, steady := takeStamp(txns)
	n.activity.count(txns)
	n.advance(e.Time, steady)
	for group := range slices.Chunk(txns, prefetchTogether) {
		var paths [prefetchTogether]string
		for i := range group {
			paths[i] = group[i].Op.Path
		}
		n.tree.Prefetch(paths[:len(group)])
		for i := range group {
			n.enterTerm(e.Term)
			if err := n.applyTxn(e.Index, &group[i]); err != nil {
				return err
			}
		}
	}
	if len(txns) > 0 {
		n.enterTerm(e.Term) // the last record may have raised the level
	}
	return nil
}

// applyTxn applies a record of the entry with an index. An error means that the state of this node is wrong.
func (n *Node) applyTxn(index uint64, t *txn.Txn) error {
	if n.migration.phase.follows() && n.dropped(t) {
		return nil
	}
	switch t.Kind {
	case txn.Open, txn.Resume:
		n.applyOpen(t)
	case txn.Write:
		n.applyWrite(t)
	case txn.Expire:
		n.applyExpire(t)
	case txn.Sweep:
		n.applySweep(t)
	case txn.Announce:
		n.applyAnnounce(t)
	case txn.Discard:
		n.applyDiscard(t)
	case txn.Raise:
		n.applyRaise(t.Level)
	case txn.Compare:
		n.applyCompare(index)
	case txn.Digest:
		return n.applyDigest(t)
	case txn.Continue:
		if t.Above > n.zxid {
			n.continueAbove(t.Above)
		}
	case txn.Migrate, txn.Import, txn.Follow:
		n.applyForeign(t)
	case txn.Renew:
		n.applyRenew(t)
	case txn.Invite:
		n.applyInvite(t.Op.Members)
	case txn.Hold:
		n.applyHold(t.Timeout)
	}
	return nil
}

// applyWrite applies a write if it is the next one of its session and its verdict still holds. If this node serves the
// session, it learns the outcome.
func (n *Node) applyWrite(t *txn.Txn) {
	registered := n.sessions.Get(t.Session)
	if registered == nil || registered.Epoch != t.Epoch {
		return // the session has ended, or continues on another node: no client waits here
	}
	served := n.served[t.Session]
	if served != nil && served.Epoch() != t.Epoch {
		served = nil
	}
	if t.Seq != registered.NextSeq || n.stale(t) { // a gap in the numbers means that an earlier write was lost or not applied
		if served != nil {
			served.NotApplied(t.Seq)
		}
		return
	}
	registered.NextSeq++
	n.counts.writes.Add(1)
	if n.leadsTerm.Load() != 0 {
		n.wrote = append(n.wrote, t.Session)
	}
	reply := n.perform(t)
	if served != nil {
		n.memory.beforeReply(n.tree)
		n.auditWrite(t, &reply)
		served.Applied(t.Seq, reply)
		if t.Op.Kind == sdk.OpCloseSession {
			served.End(fmt.Errorf("%w: its client closed it", sdk.ErrSessionClosed))
		}
	}
}

// stale reports whether the verdict on a write no longer holds, so that it must be judged again.
func (n *Node) stale(t *txn.Txn) bool {
	switch t.Op.Kind {
	case sdk.OpSync, sdk.OpCloseSession, sdk.OpReconfig:
		return false // not judged by rules
	}
	if t.Rules != n.rules {
		return true
	}
	for i := range t.Guards {
		if stat, exists := n.tree.Stat(t.Guards[i].Path); !t.Guards[i].Holds(&stat, exists) {
			return true
		}
	}
	return false
}

// perform does a write and makes its reply. Sync only takes its place in the log; every other write has a zxid of its
// own, whatever comes of it.
func (n *Node) perform(t *txn.Txn) sdk.Message {
	switch t.Op.Kind {
	case sdk.OpSync:
		return sdk.Message{Zxid: n.zxid, Result: sdk.Result{Path: t.Op.Path}}
	case sdk.OpReconfig: // done before it was proposed
		return n.reconfigured(t.Op.Members)
	}
	n.zxid++
	if n.level < 2 {
		refuseNewModes(&t.Op)
	}
	if t.Op.Kind == sdk.OpCloseSession {
		n.endSession(t.Session, t.Session)
		return sdk.Message{Zxid: n.zxid}
	}
	by := tree.Actor{Session: t.Session, Identities: t.Identities}
	result, code, effects := n.tree.Write(n.stamp(), by, &t.Op, n.effects[:0])
	n.publish(by, effects)
	return sdk.Message{Zxid: n.zxid, Code: code, Result: result}
}

// refuseNewModes gives the modes of later levels a number that the tree refuses as the first release does.
func refuseNewModes(op *sdk.Op) {
	if op.Mode.EphemeralTTL() {
		op.Mode = -1
	}
	for i := range op.Ops {
		refuseNewModes(&op.Ops[i])
	}
}

func (n *Node) stamp() tree.Stamp { return tree.Stamp{Zxid: n.zxid, Time: n.state.time} }

// applyExpire ends a session whose time-out has passed, unless it was taken up again meanwhile.
func (n *Node) applyExpire(t *txn.Txn) {
	registered := n.sessions.Get(t.Session)
	if registered == nil || registered.Epoch != t.Epoch {
		return
	}
	n.zxid++
	n.counts.expired.Add(1)
	n.noteExpiry(t.Session, registered)
	n.endSession(t.Session, 0)
	if served := n.served[t.Session]; served != nil {
		served.End(fmt.Errorf("%w: it expired, because its client was silent for the time-out", sdk.ErrSessionClosed))
	}
}

// endSession removes a session and its ephemeral nodes in one transaction.
func (n *Node) endSession(id, by int64) {
	n.auditEnd(id)
	n.sessions.Close(id)
	delete(n.clients, id)
	delete(n.migration.renewed, id)
	n.tracker.Forget(id)
	n.publish(tree.Actor{Session: by}, n.tree.EndSession(n.stamp(), id, n.effects[:0]))
}
