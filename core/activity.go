package core

import (
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/core/txn"
)

// Activity tells whether a node has had work for more than one processor. The counts begin when the node is opened.
type Activity struct {
	Serial   int64 // writes that were alone in their log entry, and came from the same session as the write before
	Other    int64 // all other records of the log, reads and events
	Snapshot bool  // the node reads an image of its tree now, for example to write a snapshot
}

// activity counts the records that Apply gets. The lock of the state guards it.
type activity struct {
	serial, other int64
	session       int64 // of the last record that was alone
}

// count takes the records of one entry.
func (a *activity) count(txns []txn.Txn) {
	txns, _ = fsm.SplitClock(txns)
	switch {
	case len(txns) != 1 || txns[0].Kind != txn.Write:
		a.other += int64(len(txns))
	case txns[0].Session == a.session:
		a.serial++
	default:
		a.other++
		a.session = txns[0].Session
	}
}

// Activity tells what this node has done.
func (n *Node) Activity() Activity {
	c := &n.counts
	return store.Get(n.store, func(s *fsm.State) Activity {
		return Activity{Serial: c.activity.serial, Other: c.activity.other + c.reads.Load() + c.events.Load(), Snapshot: s.Tree.Captured()}
	})
}
