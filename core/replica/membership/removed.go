package membership

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// A node that was removed while it was down, and a node whose address in the member list is wrong, see the same: they have
// no leader. So a node without a leader asks the others whether it is a member, and at which address.

// leaderlessTime is how long a node has no leader before it asks, and the time between two questions.
const leaderlessTime = time.Second

// leaderWatch finds out why this node has no leader.
type leaderWatch struct {
	*local
	ask *asker

	noLeader atomic.Pointer[error] // the reason, as far as this node knows. The joiner sets it while the node has no data
	noted    string                // the last text of noteVoters
}

// watchMembership asks about this node while it has no leader. It ends with Stop.
func (w *leaderWatch) watchMembership() {
	for seconds := 0; sleep.For(w.ctx, sleep.ToNext(leaderlessTime)); seconds++ {
		w.noteSecondCluster()
		if w.HasLeader() {
			seconds = -1
			w.noLeader.Store(nil)
			w.noteVoters()
		}
		if seconds > 0 && w.Port.RaftAllowed() && w.Store.Err() == nil {
			w.askAboutSelf(seconds > 3)
		}
	}
	if w.noted != "" { // the voters may have changed in the last second
		w.noteVoters()
	}
}

// askAboutSelf notes why this node has no leader, if another node knows. A leader that has only just reached this node again
// gets some seconds before the node reports that it is not reached.
func (w *leaderWatch) askAboutSelf(waited bool) {
	request := peer.Request{Kind: peer.RequestIsMember, Cluster: w.Port.Cluster(), Member: cluster.Member{ID: w.Self.ID}}
	reply, err := w.ask.askAny(w.ctx, w.otherNodes(), request)
	switch {
	case err != nil || reply.Kind != peer.Done:
		w.log.Debug("no leader answers whether this node is a member", "reply", reply.Text, "error", err)
		w.countVoters(waited)
	case reply.Value == 0 && w.Pods != nil:
		w.setNoLeaderReason(errPodRemoved)
	case reply.Value == 0:
		w.setNoLeaderReason(ErrRemoved)
	case waited && time.Since(w.raft.LastContact()) > w.Scale.Of(leaderlessTime): // else this node is only busy, as with closing connections
		w.setNoLeaderReason(fmt.Errorf("the leader cannot reach this node at %s, its address in the member list; this node's address is %s. "+
			"Can the other nodes connect to it, with the same TLS setting?", reply.Text, w.Self.Addr))
	}
}

// countVoters finds out why there is no leader at all. A cause that lasts becomes the reason; others are only logged.
func (w *leaderWatch) countVoters(waited bool) {
	lasting, why := w.explainNoMajority(w.ask.survey(w.ctx, w.Scale.Of(countTimeout)))
	switch was := w.noLeader.Load(); {
	case w.ctx.Err() != nil:
	case lasting:
		w.setNoLeaderReason(noMajorityError{why})
		return
	case was != nil && errors.As(*was, new(noMajorityError)):
		w.noLeader.Store(nil)
	}
	if why != nil && waited && w.ctx.Err() == nil {
		w.Logger.WarnSometimes("no majority", why.Error())
	}
}

// noMajorityError marks a reason that countVoters has found, and takes back.
type noMajorityError struct{ error }

func (e noMajorityError) Unwrap() error { return e.error }

func (w *leaderWatch) setNoLeaderReason(why error) {
	if was := w.noLeader.Swap(&why); was == nil || (*was).Error() != why.Error() {
		w.log.Warn(why.Error())
	}
}
