package membership

import (
	"context"
	"errors"
	"fmt"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// AddObserver adds a member without a vote. A node that is a member already keeps its role and gets the address of m; a
// voter must be running there.
//
// AddObserver, Promote and Remove may be called on any node, which asks the leader. They return when the change is
// committed, with the index of the new member list; after an error the change may still be committed later. With a list
// index after, from an earlier change or from the status, the leader changes nothing and the error is ErrChanged unless that
// list is still the newest; 0 accepts any.
func (n *Node) AddObserver(ctx context.Context, m cluster.Member, after uint64) (index uint64, err error) {
	return n.AskLeader(ctx, peer.Request{Kind: peer.RequestAdd, After: after, Member: m})
}

// Promote gives an observer a vote. It waits until the observer has copied nearly all of the log, until ctx ends, or until
// the member list is not that of after any more.
func (n *Node) Promote(ctx context.Context, id string, after uint64) (index uint64, err error) {
	for {
		index, err = n.AskLeader(ctx, peer.Request{Kind: peer.RequestPromote, After: after, Member: cluster.Member{ID: id}})
		if !errors.Is(err, errBehind) || !sleep.For(ctx, promotePause) {
			return index, err
		}
	}
}

// GiveVote gives an observer a vote if it has copied nearly all of the log, and otherwise returns an error. It asks the
// observer before it asks the leader, because a change of the members that waits for an answer holds up all others.
func (n *Node) GiveVote(ctx context.Context, m cluster.Member, after uint64) (index uint64, err error) {
	if !n.ask.isUpToDate(ctx, m) {
		return 0, fmt.Errorf("%w: %s", errBehind, m.ID)
	}
	return n.AskLeader(ctx, peer.Request{Kind: peer.RequestPromote, After: after, Member: cluster.Member{ID: m.ID}})
}

// Remove removes a member. The last voter cannot be removed, and no voter when the others have no working majority
// (ErrNoMajority). A leader that is removed steps down. The removed node runs until it is closed, and has no leader
// after Config.LeaveTime.
func (n *Node) Remove(ctx context.Context, id string, after uint64) (index uint64, err error) {
	return n.AskLeader(ctx, peer.Request{Kind: peer.RequestRemove, After: after, Member: cluster.Member{ID: id}})
}

// AskLeader has the leader carry out a request, whether that is this node or another, and gives the value of the reply.
func (n *Node) AskLeader(ctx context.Context, r peer.Request) (value uint64, err error) {
	r.Cluster = n.Cluster()
	reply := n.Answer(ctx, r)
	for range 3 { // leadership may move while the request is on its way
		if reply.Kind != peer.NotLeader || reply.Text == "" {
			break
		}
		if reply, err = n.Port.AskMember(ctx, n.local.leaderAt(reply.Text), r, peer.LeaderReply); err != nil {
			return 0, fmt.Errorf("%w: %w", peer.ErrNoLeader, err)
		}
	}
	if err := errOf(reply); err != nil {
		return 0, err
	}
	return reply.Value, nil
}
