package session

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/session/lease"
	"github.com/grove-coordination/grove/sdk"
)

const (
	// DefaultWindow is a good number of operations of one session that may be unanswered before Submit waits.
	DefaultWindow = 1024
	// MaxWindow is the largest such number: what is left of the outbox is for events.
	MaxWindow = maxOutbox / 4
	// maxBytes is how much a session may hold, in operations that wait and in the outbox, before Submit waits. One more
	// operation may be as large as it likes.
	maxBytes = 8 << 20
	// maxOutbox is how many messages may wait for a client before it is given up as too slow. Replies are bounded by
	// the window; what can pile up are events.
	maxOutbox = 1 << 16
)

var (
	_ sdk.Session   = (*Served)(nil)
	_ sdk.Notifier  = (*Served)(nil)
	_ sdk.Confirmer = (*Served)(nil)
)

// Served is one session as this node serves it, in one epoch. It implements sdk.Session, sdk.Notifier and
// sdk.Confirmer.
type Served struct {
	core   Core
	gate   gate
	leases leaseAsker // nil: all renewals go through the log
	info   sdk.SessionInfo
	epoch  uint32
	watch  uint64 // who it is in the watch table
	since  time.Time
	turns  turnTaker

	window       int          // how many operations may be unanswered before Submit waits
	heard        atomic.Bool  // something was submitted since Heard was last asked
	waitsForNode atomic.Bool  // Submit waits for this node, and not for the client: Heard counts that as heard
	submitHeld   atomic.Bool  // Submit is at a step that HeldUp counts
	renews       atomic.Bool  // the client has submitted an sdk.OpRenewLease
	full         atomic.Bool  // it watches more than it may
	lease        *lease.Lease // nil: the session needs none
	readAt       atomic.Int64 // by Elapsed, the last read that found nothing waiting

	wake chan struct{} // signalled: the outbox has something; closed by end, with mu held
	room chan struct{} // signalled: something was taken, an operation waits no more, or the session has ended

	mu            sync.Mutex // guards all below; taken after the node's state
	login         login
	waiting       queue
	unanswered    int // submitted and not yet taken out of the outbox
	outbox        outbox
	frontendPolls bool   // the frontend polls after each Submit, so nobody has to wake it for what Submit itself answers
	notify        func() // see Notify
	pingsDue      bool   // a timer will call answerPings
	reserved      reservations
	rejudger      rejudger
	lag           lag
	refusals      refusals
	warnings      warnings
	receipts      receipts
	timer         timer
	nextSeq       uint64 // Seq of the next write that Apply will accept
	err           error  // why it has ended

	life context.Context    // see lifetime; nil while nobody has asked for it
	over context.CancelFunc // ends life
}

// NewServed begins to serve a session in one epoch. watch is its number in the node's watch table, used by no
// other; Submit waits while window operations are unanswered. It is called from Apply.
func NewServed(core Core, info sdk.SessionInfo, epoch uint32, watch uint64, window int, who []sdk.Identity) *Served {
	s := &Served{
		core: core, info: info, epoch: epoch, watch: watch, since: time.Now(), window: window,
		timer: timer{session: info.ID},
		wake:  make(chan struct{}, 1), room: make(chan struct{}, 1), notify: func() {},
	}
	s.rejudger.s, s.turns.s, s.gate = s, s, openGate{s}
	if g, ok := core.(gate); ok {
		s.gate = g
	}
	s.leases, _ = core.(leaseAsker)
	s.login = login{core: core, gate: s.gate, who: who}
	return s
}

// Info is what the client was told of its session.
func (s *Served) Info() sdk.SessionInfo { return s.info }

// Epoch is the epoch that is served.
func (s *Served) Epoch() uint32 { return s.epoch }

// Watch is the session's number in the watch table.
func (s *Served) Watch() uint64 { return s.watch }

// Since is when the service began.
func (s *Served) Since() time.Time { return s.since }

// Identities are what the connection has proved to be; the list must not be changed.
func (s *Served) Identities() []sdk.Identity {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.login.who
}

// WatchesTooMuch says that a watch could not be registered; the session's service ends instead of its reply. It may be
// called with whatever lock held.
func (s *Served) WatchesTooMuch() { s.full.Store(true) }

// Heard reports whether anything was submitted since it was last asked, or is being submitted and waits for this node: for
// memory, for room in the log, or for a write of the session that is open. Nobody can hear what the client sends behind
// that.
func (s *Served) Heard() bool {
	return s.heard.Load() && s.heard.Swap(false) || s.waitsForNode.Load() || s.gate.Waits()
}

// HearAgain has Heard report true once more: what it said did not reach the leader.
func (s *Served) HearAgain() { s.heard.Store(true) }

// Submit implements sdk.Session.
func (s *Served) Submit(ctx context.Context, cookie uint64, op *sdk.Op) error {
	if refusal := s.gate.CheckStranger(op); refusal != nil {
		s.AuditRefusal(op, *refusal)
		op = &sdk.Op{Kind: sdk.OpError, Version: int32(refusal.Code)} // it is answered in its turn
	}
	if err := s.await(ctx, op); err != nil {
		return err
	}
	s.heard.Store(true)
	if op.Kind == sdk.OpRenewLease {
		s.renews.Store(true)
	}
	if err := s.awaitLease(ctx, op); err != nil {
		return err
	}
	if !op.Kind.Writes() {
		return s.submitRead(ctx, cookie, op)
	}
	if delay := s.gate.Delay(op); delay > 0 {
		over := make(chan struct{})
		defer time.AfterFunc(delay, func() { close(over) }).Stop()
		s.submitHeld.Store(true)
		err := s.awaitNode(ctx, over)
		s.submitHeld.Store(false)
		if err != nil {
			return err
		}
	}
	return s.submitWrite(ctx, cookie, op)
}

// roomFor reports whether the session may take one more operation. mu is held.
func (s *Served) roomFor(op *sdk.Op) bool {
	return s.unanswered < s.window && s.waiting.weight+s.outbox.bytes < maxBytes && s.outbox.len() < maxOutbox/2 &&
		(s.waiting.empty() || !op.Kind.Info().Heavy) && s.gate.HasRoom(op, s.waiting.weight+s.outbox.memory(), s.waiting.weights[proposed])
}

// blockedByNode reports whether Submit waits for this node, and not for the client: a write of the session is not answered
// yet, and the client has taken most replies and events. The caller holds mu.
func (s *Served) blockedByNode() bool {
	return !s.waiting.empty() && s.outbox.bytes < maxBytes && s.outbox.len() < maxOutbox/2
}

// await waits until there is room for op.
func (s *Served) await(ctx context.Context, op *sdk.Op) error {
	err, ok := s.look(op)
	if ok {
		return err
	}
	defer s.waitsForNode.Store(false)
	for !ok {
		select {
		case <-s.room:
			err, ok = s.look(op)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return err
}

// look reports whether op has room or the session has ended. Otherwise it wakes the frontend, which has to take messages
// first.
func (s *Served) look(op *sdk.Op) (error, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil || s.roomFor(op) {
		return s.err, true
	}
	s.waitsForNode.Store(s.blockedByNode())
	s.wakeFrontend()
	return nil, false
}

// charge tells the gate how much memory the session holds now. The caller holds mu.
func (s *Served) charge() {
	spared := s.outbox.spared * messageBytes // they are the server's work, which is no reason to disconnect the client
	work := s.waiting.weight + spared
	if s.turns.waits {
		work += opBytes
	}
	s.gate.Holds(work, s.outbox.memory()-spared)
}

// wakeFrontend signals that the outbox has messages. The caller holds mu.
func (s *Served) wakeFrontend() {
	if s.err == nil && signal(s.wake) {
		s.notify()
	}
}

// signal leaves a mark on a channel of capacity one, unless it has one.
func signal(c chan struct{}) (left bool) {
	select {
	case c <- struct{}{}:
		return true
	default:
		return false
	}
}
