package membership

import (
	"errors"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// A node without data whose configuration lists other members cannot know by itself whether the cluster is new. It may have
// lost its data folder, and with it the entries that it acknowledged and the record of its votes. With its vote a candidate
// that lacks those entries could be elected, and with its acknowledgement an old leader could commit entries that a new one
// overwrites.
//
// So such a node takes no part in raft until it has asked every other member whether it has data. When none has, all of them
// bootstrap the cluster, each in its own log. When one has, this node returns to its cluster (rejoin.go). A member that does
// not answer may be the one that has data, so a new cluster needs all its members once.
//
// The members of a new cluster also agree on its id. Each proposes one, in memory, and changes its proposal as it learns of
// the others (answers.go). A node bootstraps with an id only if it has proposed it first, and has then heard the same from
// all others; from then on it keeps the id. So two nodes never bootstrap with different ids, whichever nodes crash or lose
// their folders: the one that proposed its id later would have heard the other's.

// quickRounds is how often a node asks again at once when only the agreement on the id is missing.
const quickRounds = 50

// quietTime is how long a node waits for the others before it says what it waits for.
const quietTime = time.Second

// The log of a node that has only bootstrapped has one entry, of the first term. No node votes in that term.
const firstIndex, firstTerm = 1, 1

// prepareBootstrap is called before raft starts. A node that was killed while it bootstrapped has a term and no log; raft
// would refuse to bootstrap it.
func (n *Node) prepareBootstrap() error {
	n.Port.SetCluster(listID(n.Config.Members))
	term, err := n.Store.CurrentTerm()
	if err == nil && term <= firstTerm {
		err = n.Store.ResetTerm()
	}
	return err
}

// becomeMember brings this node into its cluster, if it is not there yet, and to its vote. It ends then, or with Stop.
func (n *Node) becomeMember() {
	if !n.Port.RaftAllowed() {
		n.bootstrapOrRejoin()
		return
	}
	pending, err := n.Store.VotePending()
	if err != nil {
		n.log.Warn("cannot read whether this node is to become a voter", "error", err)
	}
	if pending || len(n.Join) > 0 && !n.Observer {
		n.awaitVote()
	}
}

// errNoAgreement means that all members of a new cluster answer, and that they do not all propose the same id yet.
var errNoAgreement = errors.New("this node has no data, and the members of the new cluster have not agreed on its id")

// bootstrapOrRejoin asks the other members until the node is part of the cluster.
func (n *Node) bootstrapOrRejoin() {
	start, quick := time.Now(), quickRounds
	for pause := peer.MinPause; ; pause = min(2*pause, peer.MaxPause) {
		err := n.tryBootstrapOrRejoin()
		if err == nil {
			return
		}
		if errors.Is(err, errNoAgreement) && quick > 0 {
			pause, quick = 2*peer.MinPause, quick-1
		} else if time.Since(start) > quietTime && n.ctx.Err() == nil {
			n.noLeader.Store(&err)
			n.Logger.WarnSometimes("bootstrap", err.Error())
		}
		if !peer.Sleep(n.ctx, pause) {
			return
		}
	}
}

func (n *Node) tryBootstrapOrRejoin() error {
	others := n.askOthers()
	if others.haveData() {
		n.proposal.Store(uint64(others.decided()[0].id)) // for likelyCluster
		id, err := others.clusterToRejoin()
		if err != nil {
			return waitsForLeader(err)
		}
		return n.rejoin(id)
	}
	proposed := cluster.ID(n.proposal.Load())
	id := others.proposal(n.Self.ID, listID(n.Config.Members), proposed)
	n.proposal.Store(uint64(id))
	if err := others.errors(); err != nil {
		return fmt.Errorf("this node has no data, and a new cluster starts when all its members are up: %d of %d are: %w",
			others.answered()+1, len(n.Config.Members), err)
	}
	if id == 0 || id != proposed || others.count(id) < len(others) {
		return fmt.Errorf("%w: %v", errNoAgreement, others)
	}
	return n.bootstrap(id, others.lowestLevel(n.Config.Level))
}

// likelyCluster returns the id of the cluster, or the one that a node without data expects it to have.
func (n *Node) likelyCluster() cluster.ID {
	if proposed := cluster.ID(n.proposal.Load()); proposed != 0 && !n.Port.RaftAllowed() {
		return proposed
	}
	return n.Cluster()
}

// explainOtherCluster adds to the refusal by another cluster what the operator of a node without data can do.
func explainOtherCluster(err error) error {
	if isOtherCluster(err) {
		return fmt.Errorf("%w. cluster.members must be the list with which the cluster began, the same, to the letter, on every node. A node "+
			"that has lost its data folder can also be removed and join again", err)
	}
	return err
}

// answerHasData answers RequestHasData.
func (n *Node) answerHasData(r peer.Request) peer.Reply {
	if reply, ok := n.refuseOtherNode(r.Member.ID); ok {
		return reply
	}
	if n.hasData() {
		return peer.Reply{Kind: peer.Done, Value: 1}
	}
	return peer.Reply{Kind: peer.Done}
}

// hasData reports whether this node has more than the first configuration, or may have voted.
func (n *Node) hasData() bool {
	return n.raft.LastIndex() > firstIndex || n.raft.CurrentTerm() > firstTerm
}

// noteFirstList notes the configured list, so that release 0.3.0 still accepts it when the members have changed. That
// release does not find the list in a random id.
func (n *Node) noteFirstList() error {
	if list := listID(n.Config.Members); list != n.Cluster() {
		return n.Store.SetMemberList(list, false)
	}
	return nil
}

// bootstrap writes the first configuration of a new cluster. The other members do the same.
func (n *Node) bootstrap(id cluster.ID, level uint64) error {
	if err := n.found(id, level); err != nil {
		return err
	}
	if err := n.noteFirstList(); err != nil {
		return err
	}
	if err := n.raft.BootstrapCluster(cluster.Voters(n.Config.Members)).Error(); err != nil {
		return fmt.Errorf("write the first configuration: %w", err)
	}
	n.mark()
	n.takePart()
	return nil
}

// takePart lets raft's connections in: this node knows its cluster.
func (n *Node) takePart() {
	n.Port.AllowRaft()
	n.noLeader.Store(nil)
}

// mark writes the file that protects against a lost log. If that fails, the next start does it.
func (n *Node) mark() {
	if err := n.Store.Mark(n.Cluster()); err != nil {
		n.log.Warn("cannot write cluster.id: if the log is lost, this node will not notice", "error", err)
	}
}
