package membership

import (
	"errors"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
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

// prepareBootstrap is called before raft starts.
func (j *joiner) prepareBootstrap() error {
	j.Port.SetCluster(listID(j.Members))
	j.Port.NoteCallers()
	return j.resetFirstTerm()
}

// resetFirstTerm helps a node that was killed while it bootstrapped. It has a term and no log, so raft would refuse to
// bootstrap it.
func (j *joiner) resetFirstTerm() error {
	term, err := j.Store.CurrentTerm()
	if err == nil && term <= firstTerm {
		err = j.Store.ResetTerm()
	}
	return err
}

// becomeMember brings this node into its cluster, if it is not there yet, and to its vote. It ends then, or with Stop.
func (j *joiner) becomeMember() {
	if !j.Port.RaftAllowed() {
		j.bootstrapOrRejoin()
		return
	}
	pending, err := j.Store.VotePending()
	if err != nil {
		j.log.Warn("cannot read whether this node is to become a voter", "error", err)
	}
	if pending || len(j.Join) > 0 && !j.Observer {
		j.awaitVote()
	}
}

// errNoAgreement means that all members of a new cluster answer, and that they do not all propose the same id yet.
var errNoAgreement = errors.New("this node has no data, and the members of the new cluster have not agreed on its id")

// bootstrapOrRejoin asks the other members until the node is part of the cluster.
func (j *joiner) bootstrapOrRejoin() {
	start, quick := time.Now(), quickRounds
	for pause := peer.MinPause; ; pause = min(2*pause, peer.MaxPause) {
		err := j.tryBootstrapOrRejoin()
		if err == nil {
			return
		}
		if errors.Is(err, errNoAgreement) && quick > 0 {
			pause, quick = 2*peer.MinPause, quick-1
		} else if time.Since(start) > quietTime && j.ctx.Err() == nil {
			j.watch.noLeader.Store(&err)
			j.Logger.WarnSometimes("bootstrap", err.Error())
		}
		if !sleep.For(j.ctx, pause) {
			return
		}
	}
}

func (j *joiner) tryBootstrapOrRejoin() error {
	if len(j.Join) > 0 { // see joinOrReturn
		return j.rejoin(j.Port.Cluster())
	}
	if len(j.Members) < 2 { // see isCalledBack
		return j.returnToCaller(j.Port.LastCaller())
	}
	others := j.askOthers()
	if caller, ok := j.unlistedCaller(others); ok {
		return j.returnToCaller(caller)
	}
	j.followed.Store(0)
	if others.haveData() {
		j.proposal.Store(uint64(others.decided()[0].id)) // for likelyCluster
		if empty := others.emptyMajority(j.Self.ID); empty != nil {
			return fmt.Errorf("this node has no data, and no leader can take it back: %d of %d voters have none (%s). %s",
				len(empty), len(j.Members), joinNames(empty), restoreAdvice)
		}
		id, err := others.clusterToRejoin()
		if err != nil {
			return waitsForLeader(err)
		}
		return j.rejoin(id)
	}
	proposed := cluster.ID(j.proposal.Load())
	id := others.proposal(j.Self.ID, listID(j.Members), proposed)
	j.proposal.Store(uint64(id))
	if err := others.errors(); err != nil {
		return fmt.Errorf("this node has no data, and a new cluster starts when all its members are up: %d of %d are: %w",
			others.answered()+1, len(j.Members), err)
	}
	if id == 0 || id != proposed || others.count(id) < len(others) {
		return fmt.Errorf("%w: %v", errNoAgreement, others)
	}
	return j.bootstrap(id, others.lowestLevel(j.Level))
}

// likelyCluster returns the id of the cluster, or the one that a node without data expects it to have.
func (j *joiner) likelyCluster() cluster.ID {
	if proposed := cluster.ID(j.proposal.Load()); proposed != 0 && !j.Port.RaftAllowed() {
		return proposed
	}
	return j.Port.Cluster()
}

// explainOtherCluster adds to the refusal by another cluster what the operator of a node without data can do.
func explainOtherCluster(err error) error {
	if isOtherCluster(err) {
		return fmt.Errorf("%w. cluster.members must be the list with which the cluster began, the same, to the letter, on every node. A new "+
			"member of a running cluster needs cluster.join instead, and only itself in cluster.members. "+
			"A member that has lost its data folder returns when a leader lists it at its address", err)
	}
	return err
}

// noteFirstList notes the configured list, so that a later start still accepts it when the members have changed.
func (j *joiner) noteFirstList() error {
	if list := listID(j.Members); list != j.Port.Cluster() {
		return j.Store.SetMemberList(list, false)
	}
	return nil
}

// bootstrap writes the first configuration of a new cluster. The other members do the same.
func (j *joiner) bootstrap(id cluster.ID, level uint64) error {
	if err := j.found(id, level); err != nil {
		return err
	}
	if err := j.noteFirstList(); err != nil {
		return err
	}
	if err := j.raft.BootstrapCluster(cluster.Voters(j.Members)).Error(); err != nil {
		return fmt.Errorf("write the first configuration: %w", err)
	}
	j.mark()
	j.takePart()
	return nil
}

// takePart lets raft's connections in: this node knows its cluster.
func (j *joiner) takePart() {
	j.Port.AllowRaft()
	j.watch.noLeader.Store(nil)
}

// mark writes the file that protects against a lost log. If that fails, the next start does it.
func (j *joiner) mark() {
	if err := j.Store.Mark(j.Port.Cluster()); err != nil {
		j.log.Warn("cannot write cluster.id: if the log is lost, this node will not notice", "error", err)
	}
}
