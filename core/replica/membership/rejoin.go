package membership

import (
	"context"
	"fmt"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// A member that lost its data folder is treated like a new one. The leader first makes it an observer, which a majority of
// the other members must commit; a leader of an older term could not commit that any more. The member votes in no term up to
// that of the leader, because it may have voted there before. It gets its vote back when it has copied the log.

// rejoin asks the leader of a cluster to take this node back, and then for its vote.
func (j *joiner) rejoin(id cluster.ID) error {
	request := peer.Request{Kind: peer.RequestRejoin, Cluster: id, Member: j.Self}
	reply, err := j.ask.askAny(j.ctx, j.otherNodes(), request)
	if err == nil {
		err = explainOtherCluster(errOf(reply))
	}
	if err == nil {
		err = j.Store.RefuseVotes(reply.Value)
	}
	if err == nil {
		err = j.setCluster(id)
	}
	if err == nil {
		err = j.noteFirstList()
	}
	if err == nil {
		err = j.Store.SetVotePending(true)
	}
	if err != nil {
		return waitsForLeader(err)
	}
	j.log.Info("the leader has taken this node back without data: it votes again when it has copied the log")
	j.takePart()
	j.awaitVote()
	return nil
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
		if !peer.Sleep(j.ctx, joinPause) {
			return
		}
	}
}
