package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// The pods of a StatefulSet have no list of members. The API server tells them how many they are to be, and keeps the id of
// their cluster, which so outlives all volumes. Only pod 0 founds a cluster, alone, and only while no id is recorded and no
// pod has data. Every other pod without data, or without a place in the member list, asks the leader to admit it.

const (
	apiTimeout  = 3 * time.Second // for a call of the API server
	apiInterval = 5 * time.Second // between two calls by a leader, or by a pod with data and without a leader
)

// pod brings a pod of Config.Pods into its cluster, and keeps it there. The goroutine of run does the work.
type pod struct {
	*local
	ask    *asker
	joiner *joiner
	watch  *leaderWatch
	scaler *scaler

	failed   atomic.Pointer[failure] // the last attempt to follow the StatefulSet, unless it has succeeded
	stopping atomic.Bool             // the process is about to end, so the pod asks for no place and no vote
}

// readWanted asks the API server, and keeps the answer for local.wanted.
func (l *local) readWanted(ctx context.Context) (cluster.Wanted, error) {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	wanted, err := l.Pods.Read(ctx)
	if err == nil {
		l.lastWanted.Store(&wanted)
	}
	return wanted, err
}

// wanted returns the last answer of the API server, or zero.
func (l *local) wanted() (last cluster.Wanted) {
	if read := l.lastWanted.Load(); read != nil {
		last = *read
	}
	return last
}

// pods lists the pods that the StatefulSet had at the last look.
func (l *local) pods() (list []cluster.Member) {
	for ordinal := range l.wanted().Replicas {
		list = append(list, l.Pods.Pod(ordinal))
	}
	return list
}

// forgetCommand returns the command that deletes the recorded id.
func (l *local) forgetCommand() string {
	return fmt.Sprintf(`kubectl patch configmap %s -p '{"data":null}'`, l.Pods.ConfigMap())
}

// begin is Node.Begin for a pod. A pod with a log also starts when the API server does not answer.
func (p *pod) begin() error {
	id, hasLog, err := p.Store.Identity()
	if err = errors.Join(err, p.joiner.readFoundingLevel()); err != nil {
		return err
	}
	if !hasLog {
		return p.joiner.resetFirstTerm()
	}
	p.Port.SetCluster(id)
	p.Port.AllowRaft()
	wanted, _ := p.readWanted(p.ctx) // run asks again, and logs the error
	return p.checkRecord(wanted)
}

// checkRecord returns an error if the data of this pod belongs to another cluster than the recorded one.
func (p *pod) checkRecord(wanted cluster.Wanted) error {
	if wanted.Cluster == 0 || wanted.Cluster == p.Port.Cluster() {
		return nil
	}
	return fmt.Errorf("%w: its volume has cluster %v, and the ConfigMap %s names %v. If this volume has the right data, "+
		"as after a restore, keep a copy of the other cluster's volumes, delete those volumes, and run: %s. "+
		"If the other pods serve the right data, keep a copy of this volume, and then delete the volume and the pod",
		ErrOtherCluster, p.Port.Cluster(), p.Pods.ConfigMap(), wanted.Cluster, p.forgetCommand())
}

// run ends with Node.Stop.
func (p *pod) run() {
	if !p.Port.RaftAllowed() && !p.awaitEntry() {
		return
	}
	var looked time.Time
	for sleep.For(p.ctx, joinPause) {
		self, isMember := p.find(p.Self.ID)
		if (p.IsLeader() || !p.HasLeader() || !isMember) && time.Since(looked) >= apiInterval {
			looked = time.Now()
			p.followStatefulSet()
		}
		switch {
		case p.stopping.Load(), p.Store.Err() != nil:
		case isMember && !self.Observer && p.HasLeader():
			p.joiner.mark()
		case !p.askForVote():
			sleep.For(p.ctx, leaderlessTime)
		}
	}
}

// followStatefulSet reads the StatefulSet. The leader then records the id if it is missing, and removes surplus members.
func (p *pod) followStatefulSet() {
	members := p.members() // before the read, so that a pod that has just joined does not count as surplus
	wanted, err := p.readWanted(p.ctx)
	if err == nil {
		if other := p.checkRecord(wanted); other != nil {
			p.Quit(other)
			return
		}
	}
	if err == nil && p.IsLeader() {
		if wanted.Cluster == 0 {
			err = p.record(p.Port.Cluster(), wanted)
		}
		_, removeErr := p.scaler.removeSurplus(p.ctx, members, wanted.Replicas)
		err = cmp.Or(err, removeErr)
	}
	if err == nil {
		p.failed.Store(nil)
	} else if p.ctx.Err() == nil {
		p.failed.Store(&failure{err, time.Now()})
		p.Logger.WarnSometimes("statefulset", "the members cannot follow the StatefulSet", "error", err)
	}
}

func (p *pod) record(id cluster.ID, since cluster.Wanted) error {
	ctx, cancel := context.WithTimeout(p.ctx, apiTimeout)
	defer cancel()
	return p.Pods.Record(ctx, id, since)
}

// askForVote takes the next step of a pod with a log towards its vote. It reports whether a leader has answered and wants
// this pod.
func (p *pod) askForVote() bool {
	listed, err := p.ask.findAndAskLeader(peer.Request{Kind: peer.RequestIsMember, Member: p.Self})
	if err != nil {
		return false
	}
	if listed.Value != 0 {
		_, err = p.ask.findAndAskLeader(peer.Request{Kind: peer.RequestPromote, Member: p.Self})
		p.log.Debug("this node has asked for its vote", "error", err)
		return true
	}
	wanted, err := p.readWanted(p.ctx)
	if err != nil || !p.isWanted(wanted) {
		return false
	}
	if _, err = p.ask.findAndAskLeader(peer.Request{Kind: peer.RequestJoin, Member: p.Self}); err != nil {
		p.Logger.WarnSometimes("join", "this node has not joined the cluster yet", "error", err)
	}
	return err == nil
}

func (p *pod) isWanted(wanted cluster.Wanted) bool {
	return wanted.Replicas > 0 && !p.Pods.IsSurplus(p.Self.ID, wanted.Replicas) && !p.stopping.Load()
}

// awaitEntry tries until a pod without data is part of a cluster. It returns false after Node.Stop.
func (p *pod) awaitEntry() bool {
	for start := time.Now(); ; {
		err := p.enter()
		if err == nil {
			p.joiner.takePart()
			return true
		}
		err = fmt.Errorf("this node has no data, and %w", err)
		p.watch.noLeader.Store(&err)
		if time.Since(start) > quietTime && p.ctx.Err() == nil {
			p.Logger.WarnSometimes("bootstrap", err.Error())
		}
		if !sleep.For(p.ctx, min(joinPause+time.Since(start)/20, longestAddressPause)) {
			return false
		}
	}
}

// enter makes one attempt. Its error continues the sentence of awaitEntry.
func (p *pod) enter() error {
	wanted, err := p.readWanted(p.ctx)
	switch {
	case err != nil:
		return fmt.Errorf("cannot learn which cluster it belongs to: %w", err)
	case !p.isWanted(wanted):
		return fmt.Errorf("joins no cluster, because it is about to stop: the StatefulSet has %d replicas", wanted.Replicas)
	case wanted.Cluster != 0 && p.joiner.hasFounded(wanted.Cluster): // the last attempt ended after the record
		return p.bootstrap(wanted.Cluster)
	case wanted.Cluster != 0:
		if err := p.askForAdmission(wanted.Cluster); err != nil {
			return p.explainWait(wanted.Cluster, err)
		}
		return nil
	}
	switch full, _, silent := p.surveyPods(); {
	case len(full) > 0:
		return fmt.Errorf("waits until the leader of %s records its cluster in the ConfigMap %s: see /readyz and the log there",
			joinNames(full), p.Pods.ConfigMap())
	case silent != nil:
		return fmt.Errorf("a new cluster starts when all %d pods answer. Delete those that are stuck with an earlier image or setting: %w",
			wanted.Replicas, silent)
	case p.Self.ID != p.Pods.Pod(0).ID:
		return fmt.Errorf("waits until %s begins a new cluster: see /readyz and the log there", p.Pods.Pod(0).ID)
	}
	return p.found(wanted)
}

// found begins a new cluster. The record comes before the first entry, so no write is acknowledged that it does not protect.
func (p *pod) found(wanted cluster.Wanted) error {
	id, err := p.Store.Cluster()
	if err == nil && !p.joiner.hasFounded(id) { // otherwise the record of the last attempt may still arrive
		id = cluster.NewID(nil)
		err = p.joiner.found(id, p.Level)
	}
	if err == nil {
		err = p.record(id, wanted)
	}
	if err != nil {
		p.Port.SetCluster(0)
		return fmt.Errorf("cannot begin a new cluster: %w", err)
	}
	return p.bootstrap(id)
}

func (p *pod) bootstrap(id cluster.ID) error {
	p.Port.SetCluster(id)
	if err := p.raft.BootstrapCluster(cluster.Voters([]cluster.Member{p.Self})).Error(); err != nil {
		return fmt.Errorf("cannot write the first configuration: %w", err)
	}
	p.joiner.mark()
	p.log.Info("no cluster is recorded and no pod has data: this node begins a new, empty cluster", "cluster", id)
	return nil
}

// askForAdmission has the leader make this pod an observer, whether it is new or has lost its volume; see rejoin.go.
func (p *pod) askForAdmission(id cluster.ID) error {
	if _, err := p.joiner.askAsMemberOf(p.ctx, id, peer.RequestJoin); err != nil { // it changes nothing for a member
		return err
	}
	if err := p.joiner.enterAsObserver(p.ctx, id); err != nil {
		return err
	}
	p.log.Info("the leader has admitted this node without data: it votes when it has copied the log")
	return nil
}

// explainWait adds the next step to the reason why no leader has admitted this pod.
func (p *pod) explainWait(id cluster.ID, why error) error {
	switch full, empty, silent := p.surveyPods(); {
	case errors.Is(why, ErrRefused), errors.Is(why, ErrNoMajority):
		return fmt.Errorf("the leader does not admit it yet: %w", why)
	case len(full) > 0:
		return fmt.Errorf("waits for a leader to admit it. Pods with data: %s; if this lasts, see /readyz there. Pods without: %s",
			joinNames(full), joinNames(empty))
	case silent != nil:
		return fmt.Errorf("waits for the pods that may have the data of cluster %v. Start them, or mend the connection: %w", id, silent)
	}
	return fmt.Errorf("no other pod has the data of cluster %v either. If a scale-down has left the data on another volume, scale up "+
		"again. Otherwise restore a backup into one volume, or accept an empty cluster, and run: %s", id, p.forgetCommand())
}

// surveyPods asks all pods whether they have data. silent has the reasons of those that do not answer.
func (p *pod) surveyPods() (full, empty []string, silent error) {
	all := askAll(p.pods(), func(m cluster.Member) (s standing, err error) {
		request := peer.Request{Kind: peer.RequestHasData, Member: cluster.Member{ID: m.ID}}
		reply := p.answerAboutSelf(peer.Request{Kind: peer.RequestHasData})
		if m.ID != p.Self.ID {
			reply, err = p.Port.AskAt(p.ctx, m, request, peer.QuickReply)
		}
		if err == nil {
			err = errOfMember(reply)
		}
		if reply.Value != 0 {
			s.stage = withData
		}
		return s, err
	})
	for _, s := range all {
		if s.stage == withData {
			full = append(full, s.member)
		} else if s.err == nil {
			empty = append(empty, s.member)
		}
	}
	return full, empty, all.errors()
}
