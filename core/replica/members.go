package replica

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/core/replica/question"
	"github.com/grove-coordination/grove/core/replica/raftlog"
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

// CheckFloor is nil if the cluster may get feature.Floor; see membership.Node.CheckFloor.
func (l *Log) CheckFloor(ctx context.Context) error { return l.members.CheckFloor(ctx) }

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

// A node that is stopped on purpose tells the other members. Their logs then show no warnings about it until it has
// started again.

// noticeTimeout is how long a member may take to answer a notice.
const noticeTimeout = 300 * time.Millisecond

// notices sends these notices, and takes those of the other members.
type notices struct {
	raftlog *raftlog.Logger
	raft    *raftNode
	port    *peer.Port
}

// send tells all other members that this node stops or has started.
func (n *notices) send(ctx context.Context, kind peer.RequestKind) {
	timeout := n.raft.scale.Of(noticeTimeout)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	request := peer.Request{Kind: kind, Cluster: n.port.Cluster(), Member: cluster.Member{ID: n.raft.id}}
	var telling sync.WaitGroup
	for _, m := range cluster.Members(n.raft.GetConfiguration().Configuration()) {
		if m.ID == n.raft.id {
			continue
		}
		telling.Go(func() {
			if _, err := n.port.AskMember(ctx, m, request, timeout); err != nil {
				n.raftlog.Logger.Debug("a member was not told that this node stops or has started", "member", m.ID, "error", err)
			}
		})
	}
	telling.Wait()
}

// answer takes the notice of another member.
func (n *notices) answer(r peer.Request) peer.Reply {
	for _, s := range n.raft.servers() {
		if r.Cluster != n.port.Cluster() || string(s.ID) != r.Member.ID {
			continue
		}
		stopped := r.Kind == peer.RequestStops
		if n.raftlog.SetStopped(string(s.ID), string(s.Address), stopped) && stopped {
			n.raftlog.Logger.Info("a member stops", "member", s.ID)
		}
		return peer.Reply{Kind: peer.Done}
	}
	return peer.Reply{Kind: peer.Refused, Text: "this node does not know the member"}
}
