package replica

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// Errors of Propose. The record was not taken, and no other record is lost because of it.
var (
	// ErrNoLeader is returned when no leader is known, or the leader cannot be reached.
	ErrNoLeader = peer.ErrNoLeader
	// ErrBusy is returned when 64 MiB of records wait already. See Log.Room.
	ErrBusy = peer.ErrBusy
	// ErrTooLarge is returned for a record of more than MaxRecord bytes.
	ErrTooLarge = errors.New("record is too large")
)

// MaxRecord is the size of the largest record, and of the largest report, in bytes.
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

// Propose puts a record into the log, behind those that this node has proposed before. It copies the record and does not
// wait. Machine.Apply gets the record when it is committed; Machine.Lost says when that may never happen. After an
// error (ErrNoLeader, ErrBusy, ErrTooLarge) the record was not taken.
func (l *Log) Propose(record []byte) error {
	if len(record) > MaxRecord {
		return ErrTooLarge
	}
	r := l.route.Load()
	if r == nil {
		return ErrNoLeader
	}
	l.transport.NoteClient()
	return (*r).Propose(record)
}

// ProposeIn is Propose for decisions that only the leader of a term may make: the record enters the log in that term or
// never. It is never forwarded, and when it is lost Machine.Lost is not called: the next leader decides anew. ErrNoLeader
// means that this node does not lead in the term.
func (l *Log) ProposeIn(term uint64, record []byte) error {
	if len(record) > MaxRecord {
		return ErrTooLarge
	}
	if r := l.route.Load(); r != nil {
		if p, leads := (*r).(*proposer); leads && p.term == term {
			return p.proposeUntracked(record)
		}
	}
	return ErrNoLeader
}

// Room gives a channel that is closed when callers that got ErrBusy should try again: half of the queue is free, or the
// route is broken.
func (l *Log) Room() <-chan struct{} {
	if r := l.route.Load(); r != nil {
		return (*r).Room()
	}
	return batch.Free
}

// Report passes data, at most MaxRecord bytes, to Machine.Report of the leader; if that is this node, before it returns. It
// is false when the data was not sent. Data that was sent may still be lost.
func (l *Log) Report(data []byte) bool {
	if l.proposer.Load() != nil {
		l.machine.Report(l.cfg.ID, data)
		return true
	}
	r := l.route.Load()
	if r == nil || len(data) > MaxRecord {
		return false
	}
	f, follows := (*r).(*peer.Forwarder)
	return follows && f.Report(data)
}

// AddObserver adds a member without a vote, or gives a member another address; see membership.Node.AddObserver.
func (l *Log) AddObserver(ctx context.Context, m cluster.Member, after uint64) (index uint64, err error) {
	return l.members.AddObserver(ctx, m, after)
}

// CheckRuns is nil when a new member answers; see membership.Node.CheckRuns.
func (l *Log) CheckRuns(ctx context.Context, m cluster.Member) error {
	return l.members.CheckRuns(ctx, m)
}

// HaveMajority reports whether a majority of new voters has the log; see membership.Node.HaveMajority.
func (l *Log) HaveMajority(ctx context.Context, voters []cluster.Member) bool {
	return l.members.HaveMajority(ctx, voters)
}

// GiveVote gives an observer a vote if it has the log; see membership.Node.GiveVote.
func (l *Log) GiveVote(ctx context.Context, m cluster.Member, after uint64) (index uint64, err error) {
	return l.members.GiveVote(ctx, m, after)
}

// Promote gives an observer a vote; see membership.Node.Promote.
func (l *Log) Promote(ctx context.Context, id string, after uint64) (index uint64, err error) {
	return l.members.Promote(ctx, id, after)
}

// Remove removes a member; see membership.Node.Remove.
func (l *Log) Remove(ctx context.Context, id string, after uint64) (index uint64, err error) {
	return l.members.Remove(ctx, id, after)
}

// Levels asks every member for its Config.Level; see membership.Node.Levels.
func (l *Log) Levels(ctx context.Context) map[string]uint64 { return l.members.Levels(ctx) }

// FoundingLevel returns the feature level with which the cluster is to begin; see membership.Node.FoundingLevel.
func (l *Log) FoundingLevel() uint64 { return l.members.FoundingLevel() }

// Survey asks every member for its state; see membership.Node.Survey.
func (l *Log) Survey(ctx context.Context, within time.Duration) []membership.State {
	return l.members.Survey(ctx, within)
}

// Ask puts a question to Config.Answer of another member; see membership.Node.Ask. Releases without it refuse.
func (l *Log) Ask(ctx context.Context, id, question string, within time.Duration) (answer string, err error) {
	return l.members.Ask(ctx, id, question, within)
}

// Link opens a connection to Config.Link of another member; see membership.Node.Link. Releases without it close it.
func (l *Log) Link(ctx context.Context, id string) (net.Conn, error) { return l.members.Link(ctx, id) }

// Clients asks another member for its Config.Clients. Releases without it answer nothing.
func (l *Log) Clients(ctx context.Context, id string) ([]byte, error) {
	return l.members.Clients(ctx, id)
}

// Denials asks another member for its Config.Denials. Releases without it answer nothing.
func (l *Log) Denials(ctx context.Context, id string) ([]byte, error) {
	return l.members.Denials(ctx, id)
}

// Vitals asks another member for its Config.Vitals. Releases without it answer nothing.
func (l *Log) Vitals(ctx context.Context, id string) ([]byte, error) {
	return l.members.Vitals(ctx, id)
}

// AskFrontends passes a request to Config.Frontends of another member. Releases without it answer nothing.
func (l *Log) AskFrontends(ctx context.Context, id string, request []byte) ([]byte, error) {
	return l.members.AskFrontends(ctx, id, request)
}

// answer answers a request of another node.
func (l *Log) answer(ctx context.Context, r peer.Request) peer.Reply {
	if r.Kind == peer.RequestLogEnd {
		return l.answerLogEnd(r)
	}
	if r.Kind == peer.RequestStops || r.Kind == peer.RequestStarted {
		return l.answerNotice(r)
	}
	return l.members.Answer(ctx, r)
}
