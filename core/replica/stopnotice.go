package replica

import (
	"context"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// A node that is stopped on purpose tells the other members. Their logs then show no warnings about it until it has
// started again. Members of earlier releases refuse the notice, which does no harm.

// noticeTimeout is how long a member may take to answer a notice.
const noticeTimeout = 300 * time.Millisecond

// notifyMembers tells all other members that this node stops or has started.
func (l *Log) notifyMembers(ctx context.Context, kind peer.RequestKind) {
	ctx, cancel := context.WithTimeout(ctx, noticeTimeout)
	defer cancel()
	request := peer.Request{Kind: kind, Cluster: l.members.Cluster(), Member: cluster.Member{ID: l.cfg.ID}}
	var telling sync.WaitGroup
	for _, m := range l.members.Members() {
		if m.ID == l.cfg.ID {
			continue
		}
		telling.Go(func() {
			if _, err := l.port.AskMember(ctx, m, request, noticeTimeout); err != nil {
				l.logger.Debug("a member was not told that this node stops or has started", "member", m.ID, "error", err)
			}
		})
	}
	telling.Wait()
}

// hasLeader is called when this node leads or follows.
func (l *Log) hasLeader() {
	l.watchdog.look() // the node has a quorum from now on, and not from the next look
	l.notifyStarted()
}

// notifyStarted tells the other members, once, that this node has started.
func (l *Log) notifyStarted() {
	if l.leader.known {
		return
	}
	l.leader.known = true
	l.running.Go(func() { l.notifyMembers(l.leader.ctx, peer.RequestStarted) })
}

// answerNotice takes the notice of another member.
func (l *Log) answerNotice(r peer.Request) peer.Reply {
	for _, s := range l.servers() {
		if r.Cluster != l.members.Cluster() || string(s.ID) != r.Member.ID {
			continue
		}
		stopped := r.Kind == peer.RequestStops
		if l.raftlog.SetStopped(string(s.ID), string(s.Address), stopped) && stopped {
			l.logger.Info("a member stops", "member", s.ID)
		}
		return peer.Reply{Kind: peer.Done}
	}
	return peer.Reply{Kind: peer.Refused, Text: "this node does not know the member"}
}
