package membership

import (
	"errors"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// A node that was removed while it was down, and a node whose address in the member list is wrong, see the same: they have
// no leader. So a node without a leader asks the others whether it is a member, and at which address.

// leaderlessTime is how long a node has no leader before it asks, and the time between two questions.
const leaderlessTime = time.Second

// watchMembership asks about this node while it has no leader. It ends with Stop.
func (n *Node) watchMembership() {
	for seconds := 0; peer.Sleep(n.ctx, leaderlessTime); seconds++ {
		if n.HasLeader() {
			seconds = -1
			n.noLeader.Store(nil)
		}
		if seconds > 0 && n.Port.RaftAllowed() && n.Store.Err() == nil {
			n.askAboutSelf(seconds > 3)
		}
	}
}

// askAboutSelf notes why this node has no leader, if another node knows. A leader that has only just reached this node again
// gets some seconds before the node reports that it is not reached.
func (n *Node) askAboutSelf(waited bool) {
	request := peer.Request{Kind: peer.RequestIsMember, Cluster: n.Cluster(), Member: cluster.Member{ID: n.Self.ID}}
	reply, err := n.askAny(n.ctx, n.otherNodes(), request)
	switch refused := errOf(reply); {
	case err == nil && errors.Is(refused, ErrOtherCluster):
		n.setNoLeaderReason(fmt.Errorf("%w. %s", refused, sameMembersHint))
	case err != nil || reply.Kind != peer.Done:
		n.log.Debug("no leader answers whether this node is a member", "reply", reply.Text, "error", err)
	case reply.Value == 0:
		n.setNoLeaderReason(ErrRemoved)
	case waited && time.Since(n.raft.LastContact()) > leaderlessTime: // else this node is only busy, as with closing connections
		n.setNoLeaderReason(fmt.Errorf("the leader cannot reach this node at %s, its address in the member list; this node's address is %s. "+
			"Can the other nodes connect to it, with the same TLS setting?", reply.Text, n.Self.Addr))
	}
}

func (n *Node) setNoLeaderReason(why error) {
	if was := n.noLeader.Swap(&why); was == nil || (*was).Error() != why.Error() {
		n.log.Warn(why.Error())
	}
}

// otherNodes lists the nodes that may know the leader.
func (n *Node) otherNodes() []cluster.Member {
	nodes := n.joinTargets()
	members := n.Members()
	if !n.Port.RaftAllowed() { // the log is empty
		members = n.Config.Members
	}
	for _, m := range members {
		if m.ID != n.Self.ID {
			nodes = append(nodes, m)
		}
	}
	return nodes
}

// answerIsMember tells, on the leader, whether a node is a member, and at which address.
func (n *Node) answerIsMember(id string) peer.Reply {
	m, isMember := n.find(id)
	if !isMember {
		return peer.Reply{Kind: peer.Done}
	}
	return peer.Reply{Kind: peer.Done, Value: 1, Text: m.Addr}
}
