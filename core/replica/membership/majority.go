package membership

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// raft uses a new member list before it is committed. If its voters are no working majority, nothing can be committed any
// more, not even a change back: a leader would need the votes of this list. So the leader counts first.

// countTimeout bounds the count; a member that answers later counts as down.
const countTimeout = 2 * time.Second

// checkMajorityWithout is an error, mostly ErrNoMajority, when the voters other than m are no working majority among
// themselves. A member without a vote can always go.
func (c *changer) checkMajorityWithout(ctx context.Context, m cluster.Member) error {
	var voters []cluster.Member
	for _, other := range c.members() {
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
	if !c.ask.haveMajority(ctx, voters) {
		return fmt.Errorf("%w: %d would remain", ErrNoMajority, len(voters))
	}
	return nil
}

// HaveMajority asks all voters at once and returns when more than half of them are up to date. Any node may ask.
func (n *Node) HaveMajority(ctx context.Context, voters []cluster.Member) bool {
	return n.ask.haveMajority(ctx, voters)
}

func (a *asker) haveMajority(ctx context.Context, voters []cluster.Member) bool {
	ctx, cancel := context.WithTimeout(ctx, a.Scale.Of(countTimeout))
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()
	answers := make(chan bool, len(voters))
	for _, m := range voters {
		asking.Go(func() { answers <- m.ID == a.Self.ID || a.isUpToDate(ctx, m) })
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

// checkRunsAt is nil when a voter runs at its new address: the majority may need it there.
func (c *changer) checkRunsAt(ctx context.Context, m cluster.Member) error {
	if _, err := c.ask.progress(ctx, m); err != nil {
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
		_, err := n.ask.progress(ctx, m)
		if err == nil || !sleep.For(ctx, startTime/10) {
			return err
		}
	}
}

// checkStopped is nil when a member that joins from another address does not run at its old one any more. Two nodes of one
// name would disturb each other.
func (c *changer) checkStopped(ctx context.Context, m cluster.Member) error {
	if m.ID != c.Self.ID {
		if _, err := c.ask.progress(ctx, m); err != nil {
			return nil
		}
	}
	return errRunsTwice(m)
}

func errRunsTwice(m cluster.Member) error {
	return fmt.Errorf("%s runs at %s: stop it there first. Does the new node have a copy of its data folder?", m.ID, m.Addr)
}
