package membership

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// raft uses a new member list before it is committed. If its voters are no working majority, nothing can be committed any
// more, not even a change back: a leader would need the votes of this list. So the leader counts first.

// countTimeout bounds the count; a member that answers later counts as down.
const countTimeout = 2 * time.Second

// checkMajorityWithout is an error, mostly ErrNoMajority, when the voters other than m are no working majority among
// themselves. A member without a vote can always go.
func (n *Node) checkMajorityWithout(ctx context.Context, m cluster.Member) error {
	var voters []cluster.Member
	for _, other := range n.Members() {
		if !other.Observer && other.ID != m.ID {
			voters = append(voters, other)
		}
	}
	switch {
	case m.Observer:
		return nil
	case len(voters) == 0:
		return fmt.Errorf("%s is the only voter", m.ID)
	}
	if !n.HaveMajority(ctx, voters) {
		return fmt.Errorf("%w: %d would remain", ErrNoMajority, len(voters))
	}
	return nil
}

// HaveMajority asks all voters at once and returns when more than half of them are up to date. Any node may ask.
func (n *Node) HaveMajority(ctx context.Context, voters []cluster.Member) bool {
	ctx, cancel := context.WithTimeout(ctx, countTimeout)
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()
	answers := make(chan bool, len(voters))
	for _, m := range voters {
		asking.Go(func() { answers <- m.ID == n.Self.ID || n.isUpToDate(ctx, m) })
	}
	working := 0
	for range voters {
		if <-answers {
			working++
		}
		if 2*working > len(voters) {
			return true
		}
	}
	return false
}

// isUpToDate reports whether a member answers and has nearly all of the log. A member without any entry takes no part yet.
func (n *Node) isUpToDate(ctx context.Context, m cluster.Member) bool {
	has, err := n.progress(ctx, m)
	if err != nil || has == 0 || has+nearlyAll < n.raft.LastIndex() {
		n.log.Debug("a member is not up to date", "member", m, "last_index", has, "error", err)
		return false
	}
	return true
}

// progress asks a member for the last index of its log. It is an error when no node answers at its address, or another one.
func (n *Node) progress(ctx context.Context, m cluster.Member) (lastIndex uint64, err error) {
	request := peer.Request{Kind: peer.RequestProgress, Cluster: n.Cluster(), Member: cluster.Member{ID: m.ID}}
	reply, err := n.Port.AskAt(ctx, m, request, countTimeout)
	if err != nil {
		return 0, err
	}
	return reply.Value, errOfMember(reply)
}

// checkRunsAt is nil when a voter runs at its new address: the majority may need it there.
func (n *Node) checkRunsAt(ctx context.Context, m cluster.Member) error {
	if _, err := n.progress(ctx, m); err != nil {
		return fmt.Errorf("%s is a voter and does not run at %s: start it there first: %w", m.ID, m.Addr, err)
	}
	return nil
}

// startTime is how long a new voter may take until it answers: people start it right before they add it.
const startTime = time.Second

// CheckRuns is nil when a node answers at the address of a new member and has its id. Any node may ask.
func (n *Node) CheckRuns(ctx context.Context, m cluster.Member) error {
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	for {
		_, err := n.progress(ctx, m)
		if err == nil || !peer.Sleep(ctx, startTime/10) {
			return err
		}
	}
}

// checkStopped is nil when a member that joins from another address does not run at its old one any more. Two nodes of one
// name would disturb each other.
func (n *Node) checkStopped(ctx context.Context, m cluster.Member) error {
	if m.ID != n.Self.ID {
		if _, err := n.progress(ctx, m); err != nil {
			return nil
		}
	}
	return errRunsTwice(m)
}

func errRunsTwice(m cluster.Member) error {
	return fmt.Errorf("%s runs at %s: stop it there first. Does the new node have a copy of its data folder?", m.ID, m.Addr)
}
