package fsm

import (
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// applyLapse ends leases or notes their ends, as the leader has decided. Each lease is a transaction of its own.
func (m *Machine) applyLapse(t *txn.Txn) {
	if t.Steady > 0 {
		m.publishNext(tree.NoteLeaseClock(m.Tree, m.nextStamp(), t.Steady, m.effects[:0]), nil)
	}
	for _, l := range t.Leases {
		if l.End > 0 {
			m.publishNext(tree.NoteLeaseEnd(m.Tree, m.nextStamp(), l.ID, l.Mzxid, l.End, m.effects[:0]), nil)
			continue
		}
		m.endLease(l.ID, l.Mzxid)
	}
	m.notify(LapseApplied, t)
}

// endLease ends a lease in a transaction of its own, unless it was written after mzxid.
func (m *Machine) endLease(id, mzxid int64) {
	sweep := &txn.Txn{Kind: txn.Sweep, Op: sdk.Op{Path: leasePath(id)}}
	m.publishNext(tree.EndLease(m.Tree, m.nextStamp(), id, mzxid, m.effects[:0]), sweep)
}

func (m *Machine) nextStamp() tree.Stamp { return tree.Stamp{Zxid: m.Zxid + 1, Time: m.Time} }

// publishNext gives the next zxid to effects, if there are any. With a sweep, it tells the server that this has deleted
// them.
func (m *Machine) publishNext(effects []tree.Effect, sweep *txn.Txn) {
	if m.effects = effects; len(effects) == 0 {
		return
	}
	if m.Zxid++; sweep != nil {
		_ = m.server.Notify(Notice{Kind: NodeSwept, Record: sweep, Effects: effects})
	}
	m.publish(tree.Actor{}, effects)
}
