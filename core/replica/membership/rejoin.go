package membership

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// A member that lost its data folder is treated like a new one. The leader first makes it an observer, which a majority of
// the other members must commit; a leader of an older term could not commit that any more. The member votes in no term up to
// that of the leader, because it may have voted there before. It gets its vote back when it has copied the log.

// rejoin asks the leader of a cluster to take this node back, and then for its vote.
func (j *joiner) rejoin(id cluster.ID) error {
	if err := j.askToReturn(id); err != nil {
		return waitsForLeader(explainOtherCluster(err))
	}
	j.log.Info("the leader has taken this node back without data: it votes again when it has copied the log")
	j.takePart()
	j.awaitVote()
	return nil
}

// isMemberOf reports whether the leader of a cluster lists this node at its address. It asks through the member via. The
// answer counts for more than the configured list, which a restore or a rescue leaves as it was.
func (j *joiner) isMemberOf(id cluster.ID, via cluster.Member) bool {
	if id == 0 {
		return false
	}
	reply, err := j.ask.askAt(j.ctx, via, peer.Request{Kind: peer.RequestIsMember, Cluster: id, Member: cluster.Member{ID: j.Self.ID}})
	return err == nil && reply.Kind == peer.Done && reply.Text == j.Self.Addr
}

// clusterOfJoin returns the cluster behind Config.Join if that cluster lists this node at its address, and otherwise 0.
func (j *joiner) clusterOfJoin() cluster.ID {
	for _, m := range j.joinTargets() {
		if id := j.clusterAt(m); j.isMemberOf(id, m) {
			return id
		}
	}
	return 0
}

// clusterAt returns the cluster of the node at an address, or 0. No cluster fits noList, and the refusal names the cluster.
func (j *joiner) clusterAt(m cluster.Member) cluster.ID {
	reply, _ := j.Port.Ask(j.ctx, m.Addr, peer.Request{Kind: peer.RequestStanding, After: uint64(noList)}, peer.QuickReply)
	return refusingCluster(reply)
}

// askToReturn has the leader of a cluster make this member an observer, and notes that it is to vote again.
func (j *joiner) askToReturn(id cluster.ID) error {
	before := j.Port.Cluster()
	if !j.Port.MayBelongTo(id) { // the port would refuse the leader's question
		j.Port.SetCluster(id)
	}
	if err := j.enterAsObserver(j.ctx, id); err != nil {
		j.Port.SetCluster(before)
		return err
	}
	if err := j.noteFirstList(); err != nil {
		return err
	}
	return j.Store.SetVotePending(true)
}

// enterAsObserver has the leader confirm that this member, which has no data, is an observer. It notes the admission (see
// disk/admission.go), and then the cluster.
func (j *joiner) enterAsObserver(ctx context.Context, id cluster.ID) error {
	admitted, err := j.askAsMemberOf(ctx, id, peer.RequestRejoin)
	if err != nil {
		return err
	}
	index, err := strconv.ParseUint(admitted.Text, 10, 64)
	if err != nil {
		return fmt.Errorf("the leader admits this node with the unknown answer %q", admitted.Text)
	}
	if err := errors.Join(j.Store.RefuseVotes(admitted.Value), j.Store.SetAdmitted(admitted.Value, index)); err != nil {
		return err
	}
	if err := j.Store.SetCluster(id); err != nil {
		return err
	}
	j.Port.SetCluster(id) // last, so that the next attempt repeats a write that has failed
	return nil
}

// askAsMemberOf sends a request about this node to the leader of a cluster. A refusal is an error.
func (j *joiner) askAsMemberOf(ctx context.Context, id cluster.ID, kind peer.RequestKind) (peer.Reply, error) {
	reply, err := j.ask.askAny(ctx, j.otherNodes(), peer.Request{Kind: kind, Cluster: id, Member: j.Self})
	if err == nil {
		err = errOf(reply)
	}
	return reply, err
}

func waitsForLeader(why error) error {
	return fmt.Errorf("this node has no data, and other members have: it waits until their leader takes it back: %w", why)
}

// awaitVote asks the leader to promote this node until it votes. The leader is asked in any case: the log of this node may
// be old.
func (j *joiner) awaitVote() {
	for {
		ctx, cancel := context.WithTimeout(j.ctx, peer.LeaderReply)
		_, err := j.promote(ctx, j.Self.ID, 0)
		cancel()
		if err == nil {
			err = j.Store.SetVotePending(false)
		}
		if err == nil {
			j.mark()
			return
		}
		j.log.Debug("this node has no vote yet", "error", err)
		if !sleep.For(j.ctx, joinPause) {
			return
		}
	}
}
