package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
)

const (
	changeTimeout = 10 * time.Second
	promotePause  = 50 * time.Millisecond
	nearlyAll     = 64 // entries that an observer may lack when it gets its vote
)

// changer changes the members on the leader. The goroutine of each request does the work.
type changer struct {
	*local
	ask     *asker
	leavers *leavers

	turn chan struct{} // of capacity one: held while a change runs
}

// answerAsLeader runs one request after the other, so that each sees what the one before has changed.
func (c *changer) answerAsLeader(ctx context.Context, r peer.Request) peer.Reply {
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return refuse(errBusy)
	}
	if r.Kind == peer.RequestIsMember {
		return c.answerIsMember(r.Member.ID)
	}
	switch err := c.carryOut(ctx, r); {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrRaftShutdown),
		errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return peer.Reply{Kind: peer.NotLeader}
	case err != nil:
		return refuse(err)
	}
	switch r.Kind {
	case peer.RequestJoin:
		return peer.Reply{Kind: peer.Done, Value: uint64(c.Port.Cluster())}
	case peer.RequestRejoin:
		return peer.Reply{Kind: peer.Done, Value: c.raft.CurrentTerm(), Text: fmt.Sprint(c.MembersIndex())}
	}
	return peer.Reply{Kind: peer.Done, Value: c.MembersIndex()}
}

// carryOut changes the members on the leader. All earlier changes are applied by then, because a new leader applies
// everything before it answers, and each change waits until it is applied. Only a change that failed may still be in the
// log.
func (c *changer) carryOut(ctx context.Context, r peer.Request) error {
	m, isMember := c.find(r.Member.ID)
	if now := c.MembersIndex(); r.After != 0 && r.After != now {
		return fmt.Errorf("%w: it has index %d, and not %d", ErrChanged, now, r.After)
	}
	switch r.Kind {
	case peer.RequestJoin:
		err := c.addJoining(ctx, m, isMember, r)
		if restarts := isMember && m.Addr == r.Member.Addr && err == nil; !restarts && c.OnJoin != nil {
			c.OnJoin(r.Member, err)
		}
		return err
	case peer.RequestAdd:
		return c.addOrMove(ctx, m, isMember, r)
	case peer.RequestRemove:
		if !isMember {
			return c.confirmMembers()
		}
		return c.remove(ctx, m, r.After)
	}
	switch {
	case !isMember && r.Kind == peer.RequestRejoin:
		return fmt.Errorf("%s is not a member any more: to add it again, start it with cluster.join, and only itself in cluster.members", r.Member.ID)
	case !isMember:
		return fmt.Errorf("%s is not a member", r.Member.ID)
	case r.Kind == peer.RequestRejoin:
		return c.takeBack(ctx, m, r)
	case r.Kind == peer.RequestMove:
		return c.move(ctx, m, r.Member.Addr)
	case !m.Observer:
		return c.confirmMembers()
	}
	return c.promote(ctx, m, r.After)
}

// addJoining adds a node that asks for itself. m is the member of its name, if there is one.
func (c *changer) addJoining(ctx context.Context, m cluster.Member, isMember bool, r peer.Request) error {
	switch {
	case !isMember:
		return c.setMember(r.Member, false, r.After)
	case !m.Observer && r.Cluster == 0:
		return fmt.Errorf("%s is a voter, and the node that joins under this name has no data: remove the member first", m.ID)
	case m.Addr == r.Member.Addr:
		return c.confirmMembers()
	}
	if err := c.checkStopped(ctx, m); err != nil {
		return err
	}
	if c.isAddressOfOther(m.ID, r.Member.Addr) {
		return c.confirmMembers() // the node asks for the address again when it answers there, see settleAddresses
	}
	return c.setMember(r.Member, !m.Observer, r.After)
}

// addOrMove adds an observer, or gives a member another address.
func (c *changer) addOrMove(ctx context.Context, m cluster.Member, isMember bool, r peer.Request) error {
	votes := isMember && !m.Observer
	if votes && m.Addr != r.Member.Addr {
		if err := c.checkRunsAt(ctx, r.Member); err != nil {
			return err
		}
	}
	return c.setMember(r.Member, votes, r.After)
}

// confirmMembers commits the member list as it is in the log, when a request leaves nothing to change: an earlier change
// that failed may be in the log, and this node may not lead any more.
func (c *changer) confirmMembers() error { return c.await(c.raft.Barrier(changeTimeout)) }

// setMember is writeMember, and logs the change.
func (c *changer) setMember(m cluster.Member, votes bool, after uint64) error {
	err := c.writeMember(m, votes, after)
	if err == nil {
		c.log.Info("member added", "member", m, "votes", votes)
	}
	return err
}

// writeMember adds a member, or changes its address and role.
func (c *changer) writeMember(m cluster.Member, votes bool, after uint64) error {
	if m.ID == "" || len(m.ID) > cluster.MaxText || m.Addr == "" || len(m.Addr) > cluster.MaxText {
		return fmt.Errorf("member %v: id and address must have 1 to %d bytes", m, cluster.MaxText)
	}
	add, await := c.raft.AddNonvoter, c.await
	if votes {
		add, await = c.raft.AddVoter, c.awaitVoter
	}
	if err := await(add(raft.ServerID(m.ID), raft.ServerAddress(m.Addr), after, changeTimeout)); err != nil {
		return fmt.Errorf("add %v: %w", m, err)
	}
	c.OnChange()
	return nil
}

// promote gives an observer that is up to date its vote. No majority has to be checked: with one more voter that answers, a
// majority works if it worked before.
func (c *changer) promote(ctx context.Context, m cluster.Member, after uint64) error {
	if !c.ask.isUpToDate(ctx, m) {
		return fmt.Errorf("%w: %s", errBehind, m.ID)
	}
	return c.setMember(m, true, after)
}

func (c *changer) remove(ctx context.Context, m cluster.Member, after uint64) error {
	if err := c.checkMajorityWithout(ctx, m); err != nil {
		return err
	}
	var successors []cluster.Member
	if m.ID == c.Self.ID {
		successors = c.ask.successors(ctx, peer.QuickReply)
	}
	term := c.raft.CurrentTerm()
	left := c.leavers.markLeaving(m)
	removed := c.raft.RemoveServer(raft.ServerID(m.ID), after, changeTimeout)
	if err := c.await(removed); err != nil {
		left()
		return fmt.Errorf("remove %v: %w", m, err)
	}
	c.log.Info("member removed", "member", m)
	if m.ID != c.Self.ID {
		c.leavers.running.Go(func() {
			defer left()
			if c.leavers.notifyRemoved(term, m, removed.Index()) {
				c.leavers.replicateToLeaving(term, m, removed.Index())
			}
		})
	} else if len(successors) > 0 {
		c.leavers.running.Go(func() { c.leavers.electNow(term, successors[0]) })
	}
	return nil
}

// takeBack makes a member that lost its data an observer, on the leader.
func (c *changer) takeBack(ctx context.Context, m cluster.Member, r peer.Request) error {
	if m.Addr != r.Member.Addr {
		return fmt.Errorf("%s is a member at %s, and not at %s: remove it, and start it with cluster.join, and only itself in cluster.members", m.ID, m.Addr, r.Member.Addr)
	}
	if m.Observer {
		return c.confirmMembers()
	}
	switch has, err := c.ask.progress(ctx, m); {
	case err != nil:
		return fmt.Errorf("the leader does not reach %s at %s: %w", m.ID, m.Addr, err)
	case has > 0:
		return fmt.Errorf("%s runs at %s and has a log", m.ID, m.Addr)
	}
	if err := c.checkMajorityWithout(ctx, m); err != nil {
		return err
	}
	if err := c.await(c.raft.DemoteVoter(raft.ServerID(m.ID), r.After, changeTimeout)); err != nil {
		return fmt.Errorf("make %v an observer: %w", m, err)
	}
	c.OnChange()
	c.log.Info("a member has lost its data: it votes again when it has copied the log", "member", m)
	return nil
}

// answerIsMember tells, on the leader, whether a node is a member, and at which address.
func (c *changer) answerIsMember(id string) peer.Reply {
	m, isMember := c.find(id)
	if !isMember {
		return peer.Reply{Kind: peer.Done}
	}
	return peer.Reply{Kind: peer.Done, Value: 1, Text: m.Addr}
}
