package membership

import (
	"context"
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

// quietTime is how long a node waits for the others before it says what it waits for.
const quietTime = time.Second

// The log of a node that has only bootstrapped has one entry, of the first term. No node votes in that term.
const firstIndex, firstTerm = 1, 1

// prepareBootstrap is called before raft starts. A node that was killed while it bootstrapped has a term and no log; raft
// would refuse to bootstrap it.
func (n *Node) prepareBootstrap() error {
	n.cluster = cluster.NewID(n.Config.Members)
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

// bootstrapOrRejoin asks the other members until the node is part of the cluster.
func (n *Node) bootstrapOrRejoin() {
	start := time.Now()
	for pause := peer.MinPause; ; pause = min(2*pause, peer.MaxPause) {
		err := n.tryBootstrapOrRejoin()
		if err == nil {
			return
		}
		if time.Since(start) > quietTime && n.ctx.Err() == nil {
			n.noLeader.Store(&err)
			n.Logger.WarnSometimes("bootstrap", err.Error())
		}
		if !peer.Sleep(n.ctx, pause) {
			return
		}
	}
}

func (n *Node) tryBootstrapOrRejoin() error {
	switch others, all := n.askForData(), len(n.Config.Members); {
	case others.haveData:
		return n.rejoin()
	case others.empty+1 == all:
		return n.bootstrap()
	default:
		return fmt.Errorf("this node has no data, and a new cluster starts when all its members are up: %d of %d are: %w",
			others.empty+1, all, others.err)
	}
}

// survey is what the other members say about their data.
type survey struct {
	empty    int   // how many have none
	haveData bool  // one has some
	err      error // of those that did not answer; nil: all did
}

// askForData asks all other members at once, and returns early when one has data.
func (n *Node) askForData() (sum survey) {
	ctx, cancel := context.WithCancel(n.ctx)
	defer cancel()
	answers := make(chan survey, len(n.Config.Members))
	asked := 0
	for _, m := range n.Config.Members {
		if m.ID != n.Self.ID {
			asked++
			go func() { answers <- n.askOneForData(ctx, m) }() // ends with ctx
		}
	}
	for ; asked > 0 && !sum.haveData; asked-- {
		sum = sum.plus(<-answers)
	}
	return sum
}

func (n *Node) askOneForData(ctx context.Context, m cluster.Member) survey {
	request := peer.Request{Kind: peer.RequestHasData, Cluster: n.cluster, Member: cluster.Member{ID: m.ID}}
	reply, err := n.Port.AskAt(ctx, m, request, peer.QuickReply)
	if err == nil {
		err = errOfMember(reply)
	}
	switch {
	case err != nil:
		return survey{err: explainOtherCluster(err)}
	case reply.Value != 0:
		return survey{haveData: true}
	}
	return survey{empty: 1}
}

func (s survey) plus(o survey) survey {
	sum := survey{empty: s.empty + o.empty, haveData: s.haveData || o.haveData, err: s.err}
	switch {
	case s.err == nil:
		sum.err = o.err
	case o.err != nil:
		sum.err = fmt.Errorf("%w; %w", s.err, o.err)
	}
	return sum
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
	if n.raft.LastIndex() > firstIndex || n.raft.CurrentTerm() > firstTerm {
		return peer.Reply{Kind: peer.Done, Value: 1}
	}
	return peer.Reply{Kind: peer.Done}
}

// bootstrap writes the first configuration of a new cluster. The other members do the same.
func (n *Node) bootstrap() error {
	if err := n.Store.SetCluster(n.cluster); err != nil {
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
	if err := n.Store.Mark(n.cluster); err != nil {
		n.log.Warn("cannot write cluster.id: if the log is lost, this node will not notice", "error", err)
	}
}
