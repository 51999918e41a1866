package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	joinTimeout  = 30 * time.Second // how long a node asks to be added before it gives up
	joinPause    = 200 * time.Millisecond
	joinWarnings = 5 * time.Second // between two warnings about it
)

// joiner brings this node into its cluster, and to its vote: it joins, bootstraps (bootstrap.go) or returns (rejoin.go).
// The caller of Node.Begin runs the first part, and the goroutine of becomeMember the rest. Only they change the fields.
type joiner struct {
	*local
	ask     *asker
	watch   *leaderWatch
	promote func(ctx context.Context, id string, after uint64) (uint64, error) // Node.Promote

	proposal atomic.Uint64 // the id that this node proposes for a new cluster, see bootstrap.go; 0: none
	founding atomic.Uint64 // what keyFounding holds, see level.go
}

// Begin finds out to which cluster this node belongs: the one of its log, the one that it joins, or a new one. A node
// without data in a new cluster of several does not know that yet: its port keeps raft's connections out until becomeMember
// knows. The same holds for a newly restored one.
func (n *Node) Begin(conf *raft.Config) error {
	if waits, err := n.founder.begin(); waits || err != nil {
		return err
	}
	if n.Pods != nil {
		return n.pod.begin()
	}
	return n.joiner.begin(conf)
}

func (j *joiner) begin(conf *raft.Config) error {
	id, hasLog, err := j.Store.Identity()
	if err != nil {
		return err
	}
	j.Port.SetCluster(id)
	if err := j.readFoundingLevel(); err != nil {
		return err
	}
	if len(j.Join) == 0 && !hasLog && len(j.Members) > 1 {
		return j.prepareBootstrap()
	}
	if hasLog {
		if err := j.refuseSecondCluster(id); err != nil {
			return err
		}
	}
	if len(j.Join) > 0 {
		return j.joinOrReturn(hasLog)
	}
	if hasLog {
		j.Port.AllowRaft()
		return nil
	}
	if j.isCalledBack() {
		return nil // see tryBootstrapOrRejoin
	}
	j.Port.AllowRaft()
	j.newSince.Store(new(time.Now()))
	if err := j.found(cluster.NewID(j.Members), j.Level); err != nil {
		return err
	}
	first := cluster.Voters([]cluster.Member{j.Self})
	if err := j.Store.Bootstrap(conf, j.Transport, first); err != nil {
		return err
	}
	return j.Store.Mark(j.Port.Cluster())
}

func (j *joiner) setCluster(id cluster.ID) error {
	j.Port.SetCluster(id)
	return j.Store.SetCluster(id)
}

// joinOrReturn is join, except for a voter that has lost its data. The leader must reach that node before it takes the node
// back, so becomeMember asks for that when the port is open.
func (j *joiner) joinOrReturn(hasLog bool) error {
	err := j.join(hasLog)
	if errors.Is(err, ErrRefused) && !hasLog && !j.Observer && j.Port.Cluster() == 0 {
		if id := j.clusterOfJoin(); id != 0 {
			j.Port.SetCluster(id)
			j.followed.Store(uint64(id))
			j.Port.NoteCallers()
			return nil
		}
	}
	j.Port.AllowRaft()
	return err
}

// join asks the members in Config.Join to add this node. A node that has a log was added before: it only checks that it
// belongs to their cluster, and starts without an answer when none of them is up yet.
func (j *joiner) join(hasLog bool) error {
	ctx, cancel := context.WithTimeout(j.ctx, joinTimeout)
	defer cancel()
	go func() { // ends with ctx
		select {
		case <-j.GiveUp:
			cancel()
		case <-ctx.Done():
		}
	}()
	request := peer.Request{Kind: peer.RequestJoin, Cluster: j.Port.Cluster(), Member: j.Self}
	if hasLog { // all members may have Config.Join, and start at once
		j.Port.AcceptEarly()
	} else { // not at once, because the port would close the first connection of a leader that has just added this node
		defer time.AfterFunc(quietTime, j.Port.NoteCallers).Stop()
	}
	var reasons error // of the last attempt that the end of ctx did not cut short
	for warned := (time.Time{}); ; {
		reply, err := j.ask.askAny(ctx, j.joinTargets(), request)
		if reply.Kind == peer.Done && j.Port.Cluster() == 0 {
			err = j.enterAsObserver(ctx, cluster.ID(reply.Value))
		}
		if reasons == nil || ctx.Err() == nil {
			reasons = err
		}
		switch {
		case reply.Kind == peer.Done && err == nil:
			return nil
		case reply.Kind == peer.Refused:
			return fmt.Errorf("join the cluster: %w", errOf(reply))
		case hasLog:
			j.log.Info("no member of cluster.join answers: this node starts with the cluster of its log", "error", err)
			return nil
		case errors.Is(err, peer.ErrOldRelease):
			return fmt.Errorf("join the cluster: %w", err)
		}
		if time.Since(warned) > joinWarnings {
			warned = time.Now()
			j.log.Warn("this node has not joined the cluster yet", "error", err)
		}
		if ctx.Err() == nil {
			j.followCaller()
		}
		if !sleep.For(ctx, joinPause) {
			return fmt.Errorf("join the cluster: %w", reasons)
		}
	}
}

// otherListAdvice is the next step when cluster.members has other names than the log. The log may be the only copy.
const otherListAdvice = "cluster.members cannot add or remove members: keep the data folder, and start this node with the members of its " +
	"log. Then start each new member with cluster.join, or run 'grove member remove'; see 'grove manual cluster'"

// CheckConfiguration compares cluster.members with the members in the log. Nodes of the same names that believe in
// different clusters would overwrite each other's logs. The configuration may still have the list with which the cluster
// began, or that of the last start. If it has other addresses for the members, CheckConfiguration notes them for Start; see
// addresses.go.
func (n *Node) CheckConfiguration(inLog []cluster.Member) error {
	restoredFrom, err := n.Store.RestoredFrom()
	if err != nil {
		return err
	}
	last, _, err := n.Store.MemberList()
	if err != nil {
		return err
	}
	if err := checkConfiguration(n.Config.Members, inLog, len(n.Join) > 0, n.Cluster(), restoredFrom, last); err != nil {
		return err
	}
	return n.addresses.planAddresses(inLog, []cluster.ID{n.Cluster(), restoredFrom})
}

// CheckFolder returns the error that CheckConfiguration would return for a folder. It returns nil if it cannot read the
// member list, because a running node may be writing to the folder.
func CheckFolder(folder *disk.Folder, configured []cluster.Member, joined bool) error {
	known, err := folder.KnownLists()
	if err != nil || checkConfiguration(configured, nil, joined, known...) == nil { // saves reading the log
		return nil
	}
	inLog, _ := folder.Members()
	if len(inLog) == 0 {
		return nil
	}
	return checkConfiguration(configured, inLog, joined, known...)
}

func checkConfiguration(configured, inLog []cluster.Member, joined bool, knownLists ...cluster.ID) error {
	configured = slices.SortedFunc(slices.Values(configured), cluster.ByID)
	switch {
	case len(configured) == 0, joined:
	case len(configured) > 1 && (namesMembers(configured, inLog) || anyFits(knownLists, cluster.NewID(configured))):
	case len(configured) == 1 && len(inLog) == 0:
	case len(configured) == 1 && slices.ContainsFunc(inLog, func(m cluster.Member) bool { return m.ID == configured[0].ID }):
	default:
		return fmt.Errorf("the log has the members %v, and cluster.members is %v. %s", inLog, configured, otherListAdvice)
	}
	return nil
}

// anyFits reports whether one of the ids fits the member list with the given hash.
func anyFits(ids []cluster.ID, list cluster.ID) bool {
	return slices.ContainsFunc(ids, func(id cluster.ID) bool { return id.Fits(list) })
}

// namesMembers reports whether a list has the ids of the members in the log, and no others. It may leave out observers.
// Both lists are sorted.
func namesMembers(configured, inLog []cluster.Member) bool {
	needed := slices.DeleteFunc(slices.Clone(inLog), func(m cluster.Member) bool {
		_, listed := slices.BinarySearchFunc(configured, m, cluster.ByID)
		return m.Observer && !listed
	})
	return slices.EqualFunc(configured, needed, func(a, b cluster.Member) bool { return a.ID == b.ID })
}

// isOtherCluster reports whether an error means that two nodes believe in different clusters.
func isOtherCluster(err error) bool { return errors.Is(err, ErrOtherCluster) }
