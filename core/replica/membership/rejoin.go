package membership

import (
	"context"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// A member that lost its data folder is treated like a new one. The leader first makes it an observer, which a majority of
// the other members must commit; a leader of an older term could not commit that any more. The member votes in no term up to
// that of the leader, because it may have voted there before. It gets its vote back when it has copied the log.

// rejoin asks the leader of a cluster to take this node back, and then for its vote.
func (n *Node) rejoin(id cluster.ID) error {
	request := peer.Request{Kind: peer.RequestRejoin, Cluster: id, Member: n.Self}
	reply, err := n.askAny(n.ctx, n.otherNodes(), request)
	if err == nil {
		err = explainOtherCluster(errOf(reply))
	}
	if err == nil {
		err = n.Store.RefuseVotes(reply.Value)
	}
	if err == nil {
		err = n.setCluster(id)
	}
	if err == nil {
		err = n.noteFirstList()
	}
	if err == nil {
		err = n.Store.SetVotePending(true)
	}
	if err != nil {
		return waitsForLeader(err)
	}
	n.log.Info("the leader has taken this node back without data: it votes again when it has copied the log")
	n.takePart()
	n.awaitVote()
	return nil
}

func waitsForLeader(why error) error {
	return fmt.Errorf("this node has no data, and other members have: it waits until their leader takes it back: %w", why)
}

// awaitVote asks the leader to promote this node until it votes. The leader is asked in any case: the log of this node may
// be old.
func (n *Node) awaitVote() {
	for {
		ctx, cancel := context.WithTimeout(n.ctx, peer.LeaderReply)
		_, err := n.Promote(ctx, n.Self.ID, 0)
		cancel()
		if err == nil {
			err = n.Store.SetVotePending(false)
		}
		if err == nil {
			n.mark()
			return
		}
		n.log.Debug("this node has no vote yet", "error", err)
		if !peer.Sleep(n.ctx, joinPause) {
			return
		}
	}
}

// takeBack makes a member that lost its data an observer, on the leader.
func (n *Node) takeBack(ctx context.Context, m cluster.Member, r peer.Request) error {
	if m.Addr != r.Member.Addr {
		return fmt.Errorf("%s is a member at %s, and not at %s: remove it, and start it with cluster.join", m.ID, m.Addr, r.Member.Addr)
	}
	if m.Observer {
		return n.confirmMembers()
	}
	switch has, err := n.progress(ctx, m); {
	case err != nil:
		return fmt.Errorf("the leader does not reach %s at %s: %w", m.ID, m.Addr, err)
	case has > 0:
		return fmt.Errorf("%s runs at %s and has a log", m.ID, m.Addr)
	}
	if err := n.checkMajorityWithout(ctx, m); err != nil {
		return err
	}
	if err := n.await(n.raft.DemoteVoter(raft.ServerID(m.ID), r.After, changeTimeout)); err != nil {
		return fmt.Errorf("make %v an observer: %w", m, err)
	}
	n.OnChange()
	n.log.Info("a member has lost its data: it votes again when it has copied the log", "member", m)
	return nil
}
