package replica

import (
	"context"
	"net"
	"time"

	"github.com/grove-coordination/grove/core/internal/question"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/membership"
)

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

// PrepareStop waits for the removals that a scale-down needs; see membership.Node.PrepareStop.
func (l *Log) PrepareStop(ctx context.Context) (left bool) { return l.members.PrepareStop(ctx) }

// MemberWarnings returns what is wrong with the members; see membership.Node.Warnings.
func (l *Log) MemberWarnings() []string { return l.members.Warnings() }

// Levels asks every member for its Config.Level; see membership.Node.Levels.
func (l *Log) Levels(ctx context.Context) map[string]uint64 { return l.members.Levels(ctx) }

// FoundingLevel returns the feature level with which the cluster is to begin; see membership.Node.FoundingLevel.
func (l *Log) FoundingLevel() uint64 { return l.members.FoundingLevel() }

// Survey asks every member for its state; see membership.Node.Survey.
func (l *Log) Survey(ctx context.Context, within time.Duration) []membership.State {
	return l.members.Survey(ctx, within)
}

// Call puts a question to Config.Calls of another member; see peer.Port.Call.
func (l *Log) Call(ctx context.Context, id string, name question.Name, body []byte) ([]byte, error) {
	return l.members.Call(ctx, id, name, body)
}

// Link opens a connection to Config.Link of another member; see membership.Node.Link.
func (l *Log) Link(ctx context.Context, id string) (net.Conn, error) { return l.members.Link(ctx, id) }
