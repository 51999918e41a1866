package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// asker sends requests to the members, this node among them. Any goroutine may call it.
type asker struct {
	*local
	answer        func(context.Context, peer.Request) peer.Reply // Node.Answer, for requests to this node
	likelyCluster func() cluster.ID                              // see joiner.likelyCluster
}

// askAny asks one node after the other until one leads to an answer. The error has the reason for every node. The
// refusal by another cluster is the answer only if no node of this one is reached.
func (a *asker) askAny(ctx context.Context, nodes []cluster.Member, r peer.Request) (peer.Reply, error) {
	var all error
	var stranger peer.Reply
	for _, m := range nodes {
		reply, err := a.askAt(ctx, m, r)
		if refused := errOf(reply); err == nil && isOtherCluster(refused) {
			stranger, err = reply, fmt.Errorf("%s answers: %s", m.Addr, reply.Text)
		}
		if err == nil {
			return reply, nil
		}
		if all == nil {
			all = err
		} else {
			all = fmt.Errorf("%w; %w", all, err)
		}
	}
	if stranger.Kind == peer.Refused && !errors.Is(all, peer.ErrNoLeader) {
		return stranger, nil
	}
	if all == nil {
		all = peer.ErrNoLeader
	}
	return peer.Reply{}, all
}

// askAt asks a node, and the leader if that node names one.
func (a *asker) askAt(ctx context.Context, m cluster.Member, r peer.Request) (peer.Reply, error) {
	reply, err := a.askNode(ctx, m, r)
	if err == nil && reply.Kind == peer.NotLeader && reply.Text != "" {
		reply, err = a.askNode(ctx, cluster.Member{Addr: reply.Text}, r)
	}
	if err == nil && reply.Kind == peer.NotLeader {
		return reply, fmt.Errorf("%s: %w", m.Addr, peer.ErrNoLeader)
	}
	return reply, err
}

// askNode sends a request to a node. It first checks the release of one that is to add this node, because the member list
// would keep a node that can never take part.
func (a *asker) askNode(ctx context.Context, m cluster.Member, r peer.Request) (peer.Reply, error) {
	if r.Kind == peer.RequestJoin {
		if err := a.Port.CheckRelease(ctx, m); err != nil {
			return peer.Reply{}, err
		}
	}
	return a.Port.AskMember(ctx, m, r, peer.QuickReply)
}

// findAndAskLeader sends a request to the leader, also when the leader does not reach this node.
func (a *asker) findAndAskLeader(r peer.Request) (peer.Reply, error) {
	return a.findAndAskLeaderUntil(a.ctx, r)
}

// findAndAskLeaderUntil is findAndAskLeader, and gives up when ctx ends.
func (a *asker) findAndAskLeaderUntil(ctx context.Context, r peer.Request) (reply peer.Reply, err error) {
	ctx, cancel := context.WithTimeout(ctx, peer.LeaderReply)
	defer cancel()
	r.Cluster = a.Port.Cluster()
	if reply = a.answer(ctx, r); reply.Kind == peer.NotLeader {
		nodes := a.otherNodes()
		if reply.Text != "" {
			nodes = slices.Insert(nodes, 0, a.leaderAt(reply.Text))
		}
		if reply, err = a.askAny(ctx, nodes, r); err != nil {
			return reply, err
		}
	}
	return reply, errOf(reply)
}

// isUpToDate reports whether a member answers and has nearly all of the log. A member without any entry takes no part yet.
func (a *asker) isUpToDate(ctx context.Context, m cluster.Member) bool {
	has, err := a.progress(ctx, m)
	if err != nil || has == 0 || has+nearlyAll < a.raft.LastIndex() {
		a.log.Debug("a member is not up to date", "member", m, "last_index", has, "error", err)
		return false
	}
	return true
}

// progress asks a member for the last index of its log. It is an error when no node answers at its address, or another one.
func (a *asker) progress(ctx context.Context, m cluster.Member) (lastIndex uint64, err error) {
	request := peer.Request{Kind: peer.RequestProgress, Cluster: a.Port.Cluster(), Member: cluster.Member{ID: m.ID}}
	reply, err := a.Port.AskAt(ctx, m, request, a.Scale.Of(countTimeout))
	if err != nil {
		return 0, err
	}
	return reply.Value, errOfMember(reply)
}

// askLevel returns the feature level of another member, or 0 and an error.
func (a *asker) askLevel(ctx context.Context, m cluster.Member) (uint64, error) {
	request := peer.Request{Kind: peer.RequestLevel, Cluster: a.Port.Cluster(), Member: m}
	reply, err := a.Port.AskMember(ctx, m, request, peer.QuickReply)
	if err != nil {
		return 0, err
	}
	return reply.Value, errOfMember(reply)
}
