package membership

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/coretest/planted"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// The configuration of a node without data may be as old as its cluster: it names only this node, or members that are gone.
// But the leader keeps calling the node by its name (peer/caller.go). A call only tells the node whom to ask. The node then
// returns as in rejoin.go, so it enters a cluster only if the leader lists its name at its address.
//
// A node that is to run alone listens for a call before it founds a cluster, and waits without a limit if it has had other
// voters (lastvoters.go). If the first call comes later, the node has a second cluster, and serves no clients for as long as
// the calls continue. A node that was restored alone does the same, because other machines may have newer files.

// callTime is the longest time between two calls, with the default election timeout. A leader calls every 350 ms. When the
// leader dies, the first candidate calls within 1.5 s.
const callTime = 2 * time.Second

// newTime is how long a new cluster of one yields to a caller. After that its clients depend on it, and the caller is more
// likely a forgotten machine.
const newTime = 24 * time.Hour

// keyCalled is the key in the meta store for the id of a cluster that this node founded shortly before it was called.
var keyCalled = []byte("GroveCalled")

// SecondClusterText says why a node with a second cluster does not serve, and what the operator can do.
const SecondClusterText = "this server has started a new cluster, but another cluster counts it as a member. If that cluster has " +
	"the right data, move this data directory away, and start the server with cluster.join. Otherwise stop that cluster, remove " +
	"the member there, or give this server another peer address, as a rehearsal needs"

// awaitCall reports whether a member of another cluster calls within callTime.
func (j *joiner) awaitCall(own cluster.ID) bool {
	j.Port.NoteCallers()
	for end := time.Now().Add(j.Scale.Of(callTime)); time.Now().Before(end) && sleep.For(j.ctx, peer.MinPause); {
		if id := j.Port.LastCaller().Cluster; id != 0 {
			return id != own
		}
		if j.Port.RollCalledWithin(callTime) {
			return true
		}
	}
	return false
}

// startsAtOnce reports whether this node listens for no call first: it is on loopback, and has no list of members.
func (j *joiner) startsAtOnce() bool {
	return len(j.Members) == 0 && (j.AnyPort || isLocal(j.Self.Addr)) && !j.hadOtherVoters()
}

// isCalledBack reports whether a node that would found a cluster of one is a member of a running cluster.
func (j *joiner) isCalledBack() bool {
	if j.startsAtOnce() || planted.Is("found-beside-caller") {
		return false
	}
	return j.awaitCall(0) || j.hadOtherVoters()
}

// returnToCaller asks the cluster of a caller to take this node back.
func (j *joiner) returnToCaller(c peer.Caller) error {
	if c.Cluster == 0 {
		return fmt.Errorf("this node has no data, and waits until the other voters of its cluster call it: start them, or see "+
			"'grove manual rescue'. To start a new, empty cluster instead, delete %s, and restart this server", j.VotersFile)
	}
	j.followed.Store(uint64(c.Cluster))
	if err := j.rejoin(c.Cluster); err != nil {
		return fmt.Errorf("%w. %s at %s counts this server as a member of cluster %v. To start a new cluster instead, "+
			"remove the member there or stop that cluster, and restart this server", err, c.ID, c.Addr, c.Cluster)
	}
	return nil
}

// unlistedCaller returns a recent caller that Config.Members lacks, unless a listed member belongs to another cluster.
// A listed caller may be of another installation with the same names, so only the answers of the listed members count then.
func (j *joiner) unlistedCaller(others answers) (peer.Caller, bool) {
	c, decided := j.Port.LastCaller(), others.decided()
	recent := time.Since(c.At) < j.Scale.Of(callTime)+peer.QuickReply // askOthers may have taken that long
	return c, recent && !slices.Contains(j.Members, c.Member) && decided.count(c.Cluster) == len(decided)
}

// followCaller adds the caller to the nodes that this node asks to join, if its leader lists this node, and Config.Join
// leads to no other cluster. Any other cluster would add this node as a new member.
func (j *joiner) followCaller() {
	c := j.Port.LastCaller()
	if c.Cluster == 0 || j.followed.Load() != 0 {
		return
	}
	targets := askAll(j.joinTargets(), func(m cluster.Member) (standing, error) { return standing{id: j.clusterAt(m)}, nil })
	if targets.count(0)+targets.count(c.Cluster) == len(targets) && j.isMemberOf(c.Cluster, c.Member) {
		j.followed.Store(uint64(c.Cluster))
	}
}

// followedCaller returns the last caller if this node has no data, and has chosen the cluster of that caller.
func (l *local) followedCaller() []cluster.Member {
	if c := l.Port.LastCaller(); c.Cluster != 0 && uint64(c.Cluster) == l.followed.Load() && !l.Port.RaftAllowed() {
		return []cluster.Member{c.Member}
	}
	return nil
}

// HasSecondCluster reports whether this node is alone in a cluster that it has just founded, and another cluster calls it.
// An older cluster of one keeps serving, because it may be the cluster with the right data.
func (n *Node) HasSecondCluster() bool { return n.local.hasSecondCluster() }

func (l *local) hasSecondCluster() bool {
	_, at := l.Port.LastStranger()
	since, called := l.newSince.Load(), time.Since(at) < warningTime || l.Port.RollCalledWithin(warningTime)
	return since != nil && time.Since(*since) < newTime && called && len(l.members()) == 1
}

// noteSecondCluster makes the next start look for the caller first.
func (l *local) noteSecondCluster() {
	if l.hasSecondCluster() {
		l.newSince.Store(new(time.Now()))
		if err := l.Store.SetUint64(keyCalled, uint64(l.Port.Cluster())); err != nil {
			l.log.Warn("cannot note that another cluster calls this server", "error", err)
		}
	}
}

// errRestoredAlone refuses a data directory that each machine of a cluster could serve alone.
var errRestoredAlone = errors.New("the data directory was restored for this server alone, but the settings name other members: move it " +
	"away, and restore on each member with 'grove backup restore --for' and its settings. To begin with only this server, name it in " +
	"--members. To rehearse, use other settings")

// checkRestoredAlone returns an error if a node that was restored alone may not begin its cluster. A rescue expects calls,
// because the old members call until they retire. Pods have the record of their cluster instead.
func (j *joiner) checkRestoredAlone(own cluster.ID) error {
	implied, err := j.Store.HasImpliedMembers()
	retired, errRetired := j.Store.Retired()
	isOther := func(addr string) bool { return addr != j.Self.Addr }
	switch err = errors.Join(err, errRetired); {
	case err != nil, retired != "", j.Pods != nil:
		return err
	case implied && (len(j.Members) > 1 || slices.ContainsFunc(j.Join, isOther)):
		return errRestoredAlone
	case !j.startsAtOnce() && j.awaitCall(own):
		return errors.New(SecondClusterText)
	}
	j.newSince.Store(new(time.Now()))
	return nil
}

// refuseSecondCluster returns an error if this node had a second cluster in its last run, and the calls continue.
func (j *joiner) refuseSecondCluster(own cluster.ID) error {
	noted, err := j.Store.GetUint64(keyCalled)
	if err != nil || noted != uint64(own) {
		return err
	}
	if j.awaitCall(own) {
		return errors.New(SecondClusterText)
	}
	j.newSince.Store(new(time.Now()))
	return j.Store.SetUint64(keyCalled, 0)
}
