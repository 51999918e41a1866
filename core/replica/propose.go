package replica

import (
	"errors"
	"sync/atomic"

	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// Errors of Propose. The record was not taken, and no other record is lost because of it.
var (
	// ErrNoLeader is returned when no leader is known, or the leader cannot be reached.
	ErrNoLeader = peer.ErrNoLeader
	// ErrBusy is returned when 64 MiB of records wait already. See Log.Room.
	ErrBusy = peer.ErrBusy
	// ErrTooLarge is returned for a record of more than batch.MaxLargeRecord bytes.
	ErrTooLarge = errors.New("record is too large")
)

// MaxRecord is the size in bytes of the largest report, and of the largest record that members of every release take.
const MaxRecord = batch.MaxRecord

// route is where the records of this node go: to raft while this node leads, to the leader otherwise. It belongs to one
// leader and one term. Once broken, it stays broken.
type route interface {
	// Propose takes a record, or returns one of the errors above. Any goroutine may call it.
	Propose(record []byte) error
	// Room is closed when callers that got ErrBusy should try again.
	Room() <-chan struct{}
	// Ready reports whether the route takes records.
	Ready() bool
	// Err says why the route is broken; nil while it works, or is not ready yet.
	Err() error
	// Close breaks the route, waits until nothing moves in it any more, and reports whether it ever took a record.
	Close(cause error) (used bool)
}

var (
	_ route = (*proposer)(nil)
	_ route = (*peer.Forwarder)(nil)
)

// proposals passes the records of this node to its route. Any goroutine may call it; only the router sets the route.
type proposals struct {
	route atomic.Pointer[route] // nil: no leader
}

// current returns the route, or nil.
func (p *proposals) current() route {
	if r := p.route.Load(); r != nil {
		return *r
	}
	return nil
}

// Propose puts a record into the log, behind those that this node has proposed before. It copies the record and does not
// wait. Machine.Apply gets the record when it is committed; Machine.Lost says when that may never happen. After an
// error (ErrNoLeader, ErrBusy, ErrTooLarge) the record was not taken.
func (l *Log) Propose(record []byte) error { return l.proposals.propose(record) }

func (p *proposals) propose(record []byte) error {
	if len(record) > batch.MaxLargeRecord {
		return ErrTooLarge
	}
	r := p.current()
	if r == nil {
		return ErrNoLeader
	}
	return r.Propose(record)
}

// ProposeIn is Propose for decisions that only the leader of a term may make: the record enters the log in that term or
// never. It is never forwarded, and when it is lost Machine.Lost is not called: the next leader decides anew. ErrNoLeader
// means that this node does not lead in the term.
func (l *Log) ProposeIn(term uint64, record []byte) error { return l.proposals.proposeIn(term, record) }

func (p *proposals) proposeIn(term uint64, record []byte) error {
	if len(record) > batch.MaxLargeRecord {
		return ErrTooLarge
	}
	if own, leads := p.current().(*proposer); leads && own.term == term {
		return own.proposeUntracked(record)
	}
	return ErrNoLeader
}

// Room gives a channel that is closed when callers that got ErrBusy should try again: half of the queue is free, or the
// route is broken.
func (l *Log) Room() <-chan struct{} {
	if r := l.proposals.current(); r != nil {
		return r.Room()
	}
	return batch.Free
}

// Report passes data, at most MaxRecord bytes, to Machine.Report of the leader; if that is this node, before it returns. It
// is false when the data was not sent. Data that was sent may still be lost.
func (l *Log) Report(data []byte) bool {
	if l.leadership.leads() {
		l.machine.Report(l.cfg.ID, data)
		return true
	}
	f, follows := l.proposals.current().(*peer.Forwarder)
	return follows && len(data) <= MaxRecord && f.Report(data)
}
