package core

import (
	"context"
	"time"

	"github.com/grove-coordination/grove/core/txn"
)

// soonSweep is how often ephemeral nodes with a time to live are looked through.
const soonSweep = time.Second

// keepTime has the leader end, once a tick, the sessions that were not heard of anywhere for their
// time-out. When it comes late, because the process or the machine stood still, nobody
// could be heard meanwhile, and every deadline is put off by that. Close ends it.
func (n *Node) keepTime(ctx context.Context) {
	ticker := time.NewTicker(n.cfg.Tick)
	defer ticker.Stop()
	sweep := time.NewTicker(n.cfg.Sweep)
	defer sweep.Stop()
	soon := time.NewTicker(min(n.cfg.Sweep, soonSweep))
	defer soon.Stop()
	compare := time.NewTicker(max(n.cfg.Compare, time.Millisecond))
	defer compare.Stop()
	if n.cfg.Compare < 0 {
		compare.Stop()
	}
	for last := time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-n.nudged:
			n.beginTerm()
			n.announce()
		case <-sweep.C:
			n.sweep()
		case <-compare.C:
			n.compare()
		case <-soon.C:
			n.sweepSoon()
		case <-n.sweeping.more:
			n.sweepOn(n.sweepTime())
		case <-ticker.C:
			now := time.Now()
			if late := now.Sub(last) - n.cfg.Tick; late > n.cfg.Tick {
				n.tracker.Shift(late)
			}
			last = now
			n.expire()
			n.confirmPasswords()
			n.logExpiries()
			n.beginTerm()
			n.announce()
			n.takeBack(now)
			n.forgetParted(now)
			n.endOldHold()
		}
	}
}

// expire proposes the end of the sessions whose time-out has passed. A proposal that was not taken is tried again at
// the next tick; one that is lost was lost with the leadership, and the next leader begins anew, with full time-outs: no
// earlier leader's proposal counts in its term.
func (n *Node) expire() {
	term := n.leadsTerm.Load()
	for _, due := range n.tracker.Expired(time.Now()) {
		t := txn.Txn{Kind: txn.Expire, Origin: n.cfg.ID, Session: due.Session, Epoch: due.Epoch}
		if err := n.log.ProposeIn(term, txn.Append(nil, &t)); err != nil && term == n.leadsTerm.Load() {
			n.tracker.Track(due, n.cfg.Tick, time.Now())
		}
	}
}
