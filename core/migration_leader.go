package core

import (
	"context"
	"errors"
	"time"

	"github.com/grove-coordination/grove/core/txn"
)

// Ensemble connects this node with a ZooKeeper ensemble.
type Ensemble interface {
	// Running counts the voting servers that run, or may run, and all of them. They are what Copier.Voters was told. The error
	// says why that is not known of one of them.
	Running(ctx context.Context, voters string) (running, all int, err error)
	// Observe attaches to the leader of the ensemble, which is one of the servers, and gives what it sends to a Copier, until
	// ctx ends, the connection breaks, or the Copier returns an error. zxid is the last transaction that the Copier has, 0 for
	// none.
	Observe(ctx context.Context, servers string, zxid int64, to Copier) error
	// Leader finds the server that leads the ensemble; "" if none does, and so the ensemble accepts no writes. The error says
	// why that is not known.
	Leader(ctx context.Context, servers string) (leader string, err error)
}

// Copier takes what a ZooKeeper ensemble sends. One goroutine calls it. Nothing that it is given is kept after it returns.
type Copier interface {
	// Leader says that a server has answered, which leads the ensemble. The zxids of its epoch begin after this one.
	Leader(server string, zxid int64) error
	// Begin begins a copy of the whole ensemble, which contains all transactions up to zxid, and perhaps parts of later ones.
	Begin(zxid int64) error
	// Session and Node are called for all there are, a node after its parent.
	Session(txn.ForeignSession) error
	Node(*txn.ForeignNode) error
	// Transaction is called for each that has been committed after zxid, in their order.
	Transaction(*txn.Followed) error
	// Voters tells the addresses of the voting servers, as Ensemble.Running takes them.
	Voters(string) error
	// Ready says that the Copier has everything that had been committed when the leader answered.
	Ready() error
	// Newest says what zxid the leader has given last.
	Newest(zxid int64)
	// Idle is called when nothing more has arrived yet.
	Idle() error
	// Stopped says that the ensemble has stopped, and that the Copier was given all that it had committed.
	Stopped() error
}

// mark is a channel of capacity one, on which a goroutine waits until something has changed.
type mark chan struct{}

func (m mark) signal() {
	select {
	case m <- struct{}{}:
	default:
	}
}

// migrate keeps the connection to the ensemble on the leader while the cluster follows one. Close ends it.
func (n *Node) migrate() {
	for {
		select {
		case <-n.ctx.Done():
			return
		case <-n.migrated:
		}
		for n.ctx.Err() == nil {
			now := n.attachable()
			if now.term == 0 {
				break
			}
			n.attach(now)
		}
	}
}

// attachment is what a connection to the ensemble belongs to: it ends when any of it changes.
type attachment struct {
	term   uint64 // 0 if there is to be no connection
	from   string
	start  uint64 // of the place: it changes when an operator starts again
	finish bool   // the operator has asked for the end
}

func (n *Node) attachable() attachment {
	n.mu.RLock()
	defer n.mu.RUnlock()
	m := &n.migration
	if !m.phase.follows() || n.cfg.Ensemble == nil {
		return attachment{}
	}
	return attachment{n.leadsTerm.Load(), m.from, m.place >> 32, m.phase == phaseFinishing}
}

// drainTime is how long the leader may go on reading what the ensemble has sent when the operator has asked for the end.
// When the ensemble has stopped, its connection ends at once.
const drainTime = 3 * time.Second

// attach follows the ensemble until the attachment changes. For one that is to finish the migration it does that.
func (n *Node) attach(a attachment) {
	if a.finish {
		c := &copier{node: n, term: a.term}
		if c.resume(n.ctx) == nil {
			_ = c.step(txn.StepServe, 0) // if it is lost, this leader or the next one tries again
		}
		until(n.ctx, time.Second, func() bool { return n.attachable() != a })
		return
	}
	retrying, enough := context.WithCancel(n.ctx)
	defer enough()
	reading, cut := context.WithCancel(n.ctx)
	defer cut()
	observed := make(chan struct{})
	go func() {
		defer close(observed)
		n.observe(retrying, reading, a)
	}()
	n.awaitChange(a)
	enough()
	if next := n.attachable(); next.finish && next.term == a.term {
		timer := time.AfterFunc(drainTime, cut)
		defer timer.Stop()
	} else {
		cut()
	}
	<-observed
}

// awaitChange returns when an attachment is no longer the one that there should be.
func (n *Node) awaitChange(a attachment) {
	for n.attachable() == a {
		select {
		case <-n.ctx.Done():
			return
		case <-n.migrated:
		}
	}
}

const (
	firstRetry = 50 * time.Millisecond
	lastRetry  = time.Second
)

// observe connects to the ensemble again and again until retrying ends. A connection lasts until reading ends.
func (n *Node) observe(retrying, reading context.Context, a attachment) {
	defer n.memory.window.Clear() // the log does not report the loss of a leader's own records
	for wait := firstRetry; retrying.Err() == nil; wait = min(2*wait, lastRetry) {
		c := &copier{node: n, term: a.term}
		err := c.resume(reading)
		if short := n.stopsFollowing(); short != nil {
			err = short
		}
		if err == nil {
			err = errors.Join(n.cfg.Ensemble.Observe(reading, a.from, c.from, c), c.flush())
		}
		n.link.lost(err, c.place)
		if c.attached {
			wait = firstRetry
			n.cfg.Logger.Warn("the connection to the ensemble has ended", "room", "core", "ensemble", a.from, "error", err)
		}
		waiting, cancel := context.WithTimeout(retrying, wait)
		<-waiting.Done()
		cancel()
	}
}
