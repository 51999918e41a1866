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
		if !errors.Is(err, errBehind) || !peer.Sleep(ctx, promotePause) {
			return index, err
		}
	}
}

// GiveVote gives an observer a vote if it has copied nearly all of the log, and otherwise returns an error. It asks the
// observer before it asks the leader, because a change of the members that waits for an answer holds up all others.
func (n *Node) GiveVote(ctx context.Context, m cluster.Member, after uint64) (index uint64, err error) {
	if !n.isUpToDate(ctx, m) {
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

const (
	changeTimeout  = 10 * time.Second
	promotePause   = 50 * time.Millisecond
	nearlyAll      = 64 // entries that an observer may lack when it gets its vote
	removalNotices = 100
	removalTime    = time.Second
)

// AskLeader has the leader carry out a request, whether that is this node or another, and gives the value of the reply.
func (n *Node) AskLeader(ctx context.Context, r peer.Request) (value uint64, err error) {
	r.Cluster = n.Cluster()
	reply := n.Answer(ctx, r)
	for range 3 { // leadership may move while the request is on its way
		if reply.Kind != peer.NotLeader || reply.Text == "" {
			break
		}
		if reply, err = n.Port.AskMember(ctx, n.leaderAt(reply.Text), r, peer.LeaderReply); err != nil {
			return 0, fmt.Errorf("%w: %w", peer.ErrNoLeader, err)
		}
	}
	if err := errOf(reply); err != nil {
		return 0, err
	}
	return reply.Value, nil
}

// Answer answers a request of this or another node.
func (n *Node) Answer(ctx context.Context, r peer.Request) peer.Reply {
	if r.Cluster != 0 && !n.Port.MayBelongTo(r.Cluster) {
		return refuseOtherCluster(r.Cluster, n.Cluster())
	}
	switch r.Kind {
	case peer.RequestProgress:
		return n.answerProgress(r.Member.ID)
	case peer.RequestHasData:
		return n.answerHasData(r)
	case peer.RequestStanding:
		return n.answerStanding(r)
	case peer.RequestLevel:
		return n.answerLevel(r.Member.ID)
	case peer.RequestState:
		return n.answerState(r.Member.ID)
	case peer.RequestAsk:
		return n.answerQuestion(ctx, r.Member)
	case peer.RequestAddress:
		return peer.Reply{Kind: peer.Done, Text: n.Self.Addr}
	}
	if !n.IsLeader() {
		return n.redirect()
	}
	switch r.Kind {
	case peer.RequestJoin, peer.RequestAdd, peer.RequestPromote, peer.RequestRemove, peer.RequestRejoin, peer.RequestIsMember, peer.RequestMove:
		return n.answerAsLeader(ctx, r)
	}
	return n.AnswerOther(r)
}

// redirect names the leader, if this node knows one.
func (n *Node) redirect() peer.Reply {
	if addr, id := n.raft.LeaderWithID(); id != "" && string(id) != n.Self.ID {
		return peer.Reply{Kind: peer.NotLeader, Text: string(addr)}
	}
	return peer.Reply{Kind: peer.NotLeader}
}

// leaderAt is the leader that a redirect names by its address. It has no id unless this node knows the same leader. That
// does no harm: any other node only redirects the request again.
func (n *Node) leaderAt(addr string) cluster.Member {
	if known, id := n.raft.LeaderWithID(); string(known) == addr {
		return cluster.Member{ID: string(id), Addr: addr}
	}
	return cluster.Member{Addr: addr}
}

// refuseOtherNode refuses a request that is meant for a node with another id; "" means any node.
func (n *Node) refuseOtherNode(id string) (reply peer.Reply, refused bool) {
	if id == "" || id == n.Self.ID {
		return reply, false
	}
	return refusef("this node is %s, and not %s", n.Self.ID, id), true
}

// answerProgress tells how long the log of this node is.
func (n *Node) answerProgress(id string) peer.Reply {
	if reply, ok := n.refuseOtherNode(id); ok {
		return reply
	}
	if err := n.Store.Err(); err != nil {
		return refusef("its disk has failed: %v", err)
	}
	if n.DiskHangs != nil && n.DiskHangs() {
		return peer.Reply{Kind: peer.Done} // like a member without any entry, it runs and counts for no majority
	}
	return peer.Reply{Kind: peer.Done, Value: n.raft.LastIndex()}
}

// answerAsLeader runs one request after the other, so that each sees what the one before has changed.
func (n *Node) answerAsLeader(ctx context.Context, r peer.Request) peer.Reply {
	select {
	case n.change <- struct{}{}:
		defer func() { <-n.change }()
	case <-ctx.Done():
		return refuse(errBusy)
	}
	if r.Kind == peer.RequestIsMember {
		return n.answerIsMember(r.Member.ID)
	}
	switch err := n.carryOut(ctx, r); {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrRaftShutdown),
		errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return peer.Reply{Kind: peer.NotLeader}
	case err != nil:
		return refuse(err)
	}
	switch r.Kind {
	case peer.RequestJoin:
		return peer.Reply{Kind: peer.Done, Value: uint64(n.Cluster())}
	case peer.RequestRejoin:
		return peer.Reply{Kind: peer.Done, Value: n.raft.CurrentTerm()}
	}
	return peer.Reply{Kind: peer.Done, Value: n.MembersIndex()}
}

// carryOut changes the members on the leader. All earlier changes are applied by then, because a new leader applies
// everything before it answers, and each change waits until it is applied. Only a change that failed may still be in the
// log.
func (n *Node) carryOut(ctx context.Context, r peer.Request) error {
	m, isMember := n.find(r.Member.ID)
	if now := n.MembersIndex(); r.After != 0 && r.After != now {
		return fmt.Errorf("%w: it has index %d, and not %d", ErrChanged, now, r.After)
	}
	switch r.Kind {
	case peer.RequestJoin:
		err := n.addJoining(ctx, m, isMember, r)
		if restarts := isMember && m.Addr == r.Member.Addr && err == nil; !restarts && n.OnJoin != nil {
			n.OnJoin(r.Member, err)
		}
		return err
	case peer.RequestAdd:
		return n.addOrMove(ctx, m, isMember, r)
	case peer.RequestRemove:
		if !isMember {
			return n.confirmMembers()
		}
		return n.remove(ctx, m, r.After)
	}
	switch {
	case !isMember && r.Kind == peer.RequestRejoin:
		return fmt.Errorf("%s is not a member any more: to add it again, start it with cluster.join", r.Member.ID)
	case !isMember:
		return fmt.Errorf("%s is not a member", r.Member.ID)
	case r.Kind == peer.RequestRejoin:
		return n.takeBack(ctx, m, r)
	case r.Kind == peer.RequestMove:
		return n.move(ctx, m, r.Member.Addr)
	case !m.Observer:
		return n.confirmMembers()
	}
	return n.promote(ctx, m, r.After)
}

// addJoining adds a node that asks for itself. m is the member of its name, if there is one.
func (n *Node) addJoining(ctx context.Context, m cluster.Member, isMember bool, r peer.Request) error {
	switch {
	case !isMember:
		return n.setMember(r.Member, false, r.After)
	case !m.Observer && r.Cluster == 0:
		return fmt.Errorf("%s is a voter, and the node that joins under this name has no data: remove the member first", m.ID)
	case m.Addr == r.Member.Addr:
		return n.confirmMembers()
	}
	if err := n.checkStopped(ctx, m); err != nil {
		return err
	}
	if n.isAddressOfOther(m.ID, r.Member.Addr) {
		return n.confirmMembers() // the node asks for the address again when it answers there, see settleAddresses
	}
	return n.setMember(r.Member, !m.Observer, r.After)
}

// addOrMove adds an observer, or gives a member another address.
func (n *Node) addOrMove(ctx context.Context, m cluster.Member, isMember bool, r peer.Request) error {
	votes := isMember && !m.Observer
	if votes && m.Addr != r.Member.Addr {
		if err := n.checkRunsAt(ctx, r.Member); err != nil {
			return err
		}
	}
	return n.setMember(r.Member, votes, r.After)
}

// confirmMembers commits the member list as it is in the log, when a request leaves nothing to change: an earlier change
// that failed may be in the log, and this node may not lead any more.
func (n *Node) confirmMembers() error { return n.await(n.raft.Barrier(changeTimeout)) }

// setMember is writeMember, and logs the change.
func (n *Node) setMember(m cluster.Member, votes bool, after uint64) error {
	err := n.writeMember(m, votes, after)
	if err == nil {
		n.log.Info("member added", "member", m, "votes", votes)
	}
	return err
}

// writeMember adds a member, or changes its address and role.
func (n *Node) writeMember(m cluster.Member, votes bool, after uint64) error {
	if m.ID == "" || len(m.ID) > cluster.MaxText || m.Addr == "" || len(m.Addr) > cluster.MaxText {
		return fmt.Errorf("member %v: id and address must have 1 to %d bytes", m, cluster.MaxText)
	}
	add, await := n.raft.AddNonvoter, n.await
	if votes {
		add, await = n.raft.AddVoter, n.awaitVoter
	}
	if err := await(add(raft.ServerID(m.ID), raft.ServerAddress(m.Addr), after, changeTimeout)); err != nil {
		return fmt.Errorf("add %v: %w", m, err)
	}
	n.OnChange()
	return nil
}

// promote gives an observer that is up to date its vote. No majority has to be checked: with one more voter that answers, a
// majority works if it worked before.
func (n *Node) promote(ctx context.Context, m cluster.Member, after uint64) error {
	if !n.isUpToDate(ctx, m) {
		return fmt.Errorf("%w: %s", errBehind, m.ID)
	}
	return n.setMember(m, true, after)
}

func (n *Node) remove(ctx context.Context, m cluster.Member, after uint64) error {
	if err := n.checkMajorityWithout(ctx, m); err != nil {
		return err
	}
	var successors []cluster.Member
	if m.ID == n.Self.ID {
		successors = n.Successors(ctx, peer.QuickReply)
	}
	term := n.raft.CurrentTerm()
	left := n.markLeaving(m)
	removed := n.raft.RemoveServer(raft.ServerID(m.ID), after, changeTimeout)
	if err := n.await(removed); err != nil {
		left()
		return fmt.Errorf("remove %v: %w", m, err)
	}
	n.log.Info("member removed", "member", m)
	if m.ID != n.Self.ID {
		n.notices.Go(func() {
			defer left()
			if n.notifyRemoved(term, m, removed.Index()) {
				n.replicateToLeaving(term, m, removed.Index())
			}
		})
	} else if len(successors) > 0 {
		n.notices.Go(func() { n.electNow(term, successors[0]) })
	}
	return nil
}

// electNow has a voter begin an election, when this node was the leader and has removed itself. Without that the others
// would wait for a heartbeat timeout.
func (n *Node) electNow(term uint64, successor cluster.Member) {
	if err := n.Transport.ElectNow(term, successor.Server()); err != nil {
		n.log.Debug("the next leader was not told to begin an election", "member", successor, "error", err)
	}
}

// notifyRemoved tells a removed member that its removal is committed; raft sends it nothing any more. For a second, the
// leader sends it the entries that it lacks. A member that does not answer gets no second notice.
func (n *Node) notifyRemoved(term uint64, m cluster.Member, index uint64) (knows bool) {
	for range removalNotices {
		taken, last, err := n.Transport.SendBehind(term, m.Server(), &raft.Log{Index: index, Term: term}, nil)
		if taken || err != nil {
			return err == nil
		}
		if !n.sendMissing(term, m, last) && !peer.Sleep(n.ctx, removalTime/removalNotices) {
			return false
		}
	}
	return false
}
