package core

import (
	"sync/atomic"

	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/txn"
)

// counts are what this node has done since it was opened.
type counts struct {
	reads, events, expired, swept atomic.Int64

	activity activity
}

// Counts is what a node has done since it was opened: for metrics.
type Counts struct {
	Writes  int64 // applied here, whoever sent them
	Reads   int64 // answered here
	Events  int64 // given to sessions served here
	Expired int64 // sessions
	Swept   int64 // containers and TTL nodes whose time had come
	Served  int64 // sessions served here now

	SoftQuotas int64 // writes beyond a soft limit, or beyond a hard one that is not enforced
	Slowed     int64 // writes of this server's clients that have waited for a slow reader of the feed
}

// Counts tells what this node has done.
func (n *Node) Counts() Counts {
	counts := Counts{
		Writes: n.store.Writes(), Reads: n.counts.reads.Load(), Events: n.counts.events.Load(),
		Expired: n.counts.expired.Load(), Swept: n.counts.swept.Load(), Slowed: n.backpressure.Held(),
	}
	c := n.connections
	c.view(func() { counts.Served, counts.SoftQuotas = int64(len(c.served)), c.state.Tree.SoftQuotaPassed() })
	return counts
}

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
