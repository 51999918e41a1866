package replica

import (
	"context"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/core/replica/raftlog"
)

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
