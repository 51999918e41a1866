package replica

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/coretest/planted"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/core/replica/timescale"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// Trouble is a state in which a node runs and cannot serve clients. Its value is a name for metrics; "" means none.
type Trouble string

// The troubles.
const (
	DiskHangs         Trouble = "disk_hangs"
	CannotCommit      Trouble = "cannot_commit"
	NotReachable      Trouble = "not_reachable"
	CannotReachLeader Trouble = "cannot_reach_leader"
	Behind            Trouble = "behind"
	NoQuorum          Trouble = "no_quorum"
	LittleSpace       Trouble = "little_disk_space"
	LittleMemory      Trouble = "little_memory"
	Retired           Trouble = "retired"
	SecondCluster     Trouble = "second_cluster"
)

// Troubles returns all troubles.
func Troubles() []Trouble {
	return []Trouble{DiskHangs, CannotCommit, NotReachable, CannotReachLeader, Behind, NoQuorum, LittleSpace, LittleMemory, Retired,
		SecondCluster}
}

// pauses reports whether the trouble is a shortage, see pause.go.
func (t Trouble) pauses() bool { return t == LittleSpace || t == LittleMemory }

// How long a symptom lasts before it is a trouble. Config.Scale lengthens commitTimeout and staleTimeout.
var (
	hangTimeout   = 2 * time.Second * slowdown  // one write to the disk
	commitTimeout = 4 * time.Second * slowdown  // an entry without a commit, plus its time on the slowest line
	applyTimeout  = 30 * time.Second * slowdown // a committed entry that the leader has not applied
	staleTimeout  = 3 * time.Second * slowdown  // no leader, no confirmation of the leader, or the age of the applied data
)

// pauses is sdk.Paused, by which operators' tools recognize a pause.
const pauses = "this server pauses until there is more"

// Error returns the trouble as a sentence for operators.
func (t Trouble) Error() string {
	switch t {
	case DiskHangs:
		return "the disk hangs: a write to the log has taken more than " + hangTimeout.String()
	case CannotCommit:
		return "the leader cannot commit: no majority writes its last entry, or it does not finish applying it"
	case NotReachable:
		return "the leader is not reachable: its followers get its heartbeats, and cannot connect to it"
	case CannotReachLeader:
		return "the leader cannot be reached: its heartbeats arrive, and it has confirmed no report for at least " + staleTimeout.String()
	case Behind:
		return "the data are old: this server is more than " + staleTimeout.String() + " behind the leader"
	case NoQuorum:
		return "no quorum: the cluster has no leader, or this server is cut off from it"
	case LittleSpace:
		return "little disk space: " + pauses
	case LittleMemory:
		return "little memory: " + pauses
	case SecondCluster:
		return membership.SecondClusterText
	case Retired:
		return "the cluster is retired: a rescue has replaced it, and the retired members have the only copy of any later writes. " +
			"If the rescue was a mistake, keep their data, and undo it: see 'grove manual rescue'. " +
			"Otherwise move the data directory away, and start the server with cluster.join, and with only itself in cluster.members. " +
			"For a pod, keep a copy of its volume, and then delete the volume and the pod"
	}
	return string(t)
}

// Trouble returns the trouble of this node; "" if it has none.
func (l *Log) Trouble() Trouble {
	if l.retirement.isRetired() {
		return Retired
	}
	return l.watchdog.verdict().trouble
}

const (
	watchInterval = 100 * time.Millisecond
	pauseTime     = time.Second      // a look that is so late shows that the process was paused
	startTime     = 30 * time.Second // for which a node that has not served yet logs no trouble but that of its disk, and a pause
)

// slowestDisk is the speed below which a disk hangs, in bytes per second.
const slowestDisk = 4 << 20

// watchdog finds the troubles of a node, and acts on them. It waits neither for raft nor for the disk.
type watchdog struct {
	cfg        *Config
	raft       *raftNode
	transport  *peer.Transport
	store      *disk.Store
	members    *membership.Node
	fsm        *fsm
	proposals  *proposals
	leadership *leadership
	reporter   *reporter
	pauser     *pauser
	changed    signal // the router's

	current    atomic.Pointer[verdict]
	entryBytes atomic.Int64 // of the last records that this node has appended
	writeBytes atomic.Int64 // of all entries of its last append

	mu        sync.Mutex // guards all below
	diagnosis diagnosis
	looked    time.Time
	writes    uint64 // Store.Writes at the last look
	commit    uint64 // raft's commit index at the last look
	applied   uint64 // fsm.newest at the last look
}

// verdict returns the present verdict on the node.
func (w *watchdog) verdict() verdict {
	if v := w.current.Load(); v != nil {
		return *v
	}
	return verdict{}
}

// noteAppend is called before the node appends entries.
func (w *watchdog) noteAppend(entries []*raft.Log) {
	size := 0
	for _, e := range entries {
		size += len(e.Data)
	}
	w.writeBytes.Store(int64(size))
	if last := entries[len(entries)-1]; last.Type == raft.LogCommand {
		w.entryBytes.Store(int64(len(last.Data)))
	}
}

// run looks at the node and logs each trouble once, until raft is told to shut down.
func (w *watchdog) run() {
	started, served := time.Now(), false
	backoff := electionBackoff{raft: w.raft, store: w.store, setting: w.cfg.ElectionTimeout, leaderTerm: w.raft.CurrentTerm()}
	for logged := Trouble(""); ; {
		select {
		case <-time.After(sleep.ToNext(watchInterval)):
		case <-w.raft.ends:
			return
		}
		trouble := w.look()
		backoff.update()
		w.leadership.measureDistance()
		serves := trouble == "" && w.proposals.current() != nil
		switch served = served || w.reporter.wasRecent(); {
		case trouble == logged:
		case serves:
			w.cfg.Logger.Info("this server serves clients again", "was", string(logged))
			logged = ""
		case trouble != "" && (served || trouble == DiskHangs || trouble.pauses() || time.Since(started) >= startTime):
			w.cfg.Logger.Error("this server serves no clients", "state", string(trouble), "reason", trouble.Error())
			logged = trouble
		}
	}
}

// look makes a new verdict, and has the transport and the router follow it.
func (w *watchdog) look() Trouble {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if now.Sub(w.looked) > pauseTime {
		w.diagnosis.restart(now)
	}
	w.looked = now
	v := w.diagnosis.next(now, w.symptoms(now))
	if v != w.verdict() && !planted.Is("pings-without-lease") {
		w.current.Store(&v)
		w.transport.SetCondition(v.condition)
		w.changed.send()
	}
	return v.trouble
}

// symptoms collects the symptoms of the node. The caller holds mu.
func (w *watchdog) symptoms(now time.Time) symptoms {
	servers := w.raft.servers()
	s := symptoms{leader: w.raft.currentLeader(), onlyVoter: areMajority(servers, w.cfg.ID), pause: w.pauser.current()}
	s.absent = w.store.Err() != nil || w.fsm.halt.err() != nil || errors.Is(w.members.NoLeaderReason(), membership.ErrRemoved) ||
		len(servers) > 0 && !hasServer(servers, w.cfg.ID)
	s.second = w.members.HasSecondCluster()
	s.confirmed, s.recent = w.reporter.times()
	s.unheard = now.Sub(w.transport.LastHeartbeat()) > 2*w.cfg.HeartbeatTimeout

	writes, underWay := w.store.Writes()
	commit, applied, p := w.raft.CommitIndex(), w.fsm.newest.Load(), w.leadership.proposer.Load()
	s.diskStalls, s.writeTime = underWay && writes == w.writes, time.Duration(w.writeBytes.Load()/slowestDisk)*time.Second
	uncommitted := s.leader.isSelf && (s.diskStalls || w.raft.LastIndex() > commit)
	s.commitStalls = commit == w.commit && applied == w.applied && (uncommitted || p != nil && p.hasInFlight())
	w.writes, w.commit, w.applied = writes, commit, applied
	if !s.leader.isSelf {
		return s
	}

	s.accepting, s.entryTime = p != nil, applyTimeout-commitTimeout
	if uncommitted {
		s.entryTime = peer.TimeToSend(max(int(w.entryBytes.Load()), p.uncommittedBytes()))
	}
	var answer []string
	reach := []string{w.cfg.ID}
	for _, m := range servers {
		if c := w.transport.Contacts.Of(m.ID); c.Term == s.leader.term && now.Sub(c.Sent) < w.cfg.HeartbeatTimeout {
			if answer = append(answer, string(m.ID)); !c.CutOff {
				reach = append(reach, string(m.ID))
			}
		}
	}
	s.othersCanElect, s.outOfReach = areMajority(servers, answer...), !areMajority(servers, reach...)
	return s
}

// symptoms are what the watchdog sees of a node at one moment.
type symptoms struct {
	leader leaderInfo
	absent bool // the node has halted, was removed or has lost its disk, and says so in its own way
	second bool // see membership.Node.HasSecondCluster

	diskStalls bool          // a write is under way, and no write has begun or ended since the last look
	writeTime  time.Duration // that this write may take beyond hangTimeout
	onlyVoter  bool
	pause      Pause

	// On the leader:
	accepting      bool          // it accepts the streams of followers
	commitStalls   bool          // an entry is not applied, and none was committed or applied since the last look
	entryTime      time.Duration // that this entry may take beyond commitTimeout
	othersCanElect bool          // the other voters that answer heartbeats are a majority
	outOfReach     bool          // the leader and the voters that can reach it are no majority

	// On a follower:
	unheard   bool      // no heartbeats arrive, although raft may be too busy to notice that
	confirmed time.Time // when it sent the last report that the leader has confirmed
	recent    time.Time // the same for the last report whose confirmation names an entry that it has applied
}

// verdict is what a node does about its symptoms.
type verdict struct {
	trouble   Trouble
	stops     bool // the node neither leads nor follows, so it closes the connections of its clients
	condition peer.Condition
}

// silenceTime is how long a leader that has resigned leaves the election to the others.
const silenceTime = 3 * time.Second

// diagnosis turns symptoms that last into verdicts. It reads no clock.
type diagnosis struct {
	scale timescale.Scale
	last  verdict

	// The last times at which the symptom was absent.
	diskWorked, committed, hadLeader time.Time

	hopeful  time.Time // since then a follower has had the chance to get a confirmation
	serving  time.Time // since then a leader has given its followers the chance to connect
	resigned time.Time // when this node gave up the leadership
	why      Trouble   // it did that
}

// restart forgets how long the symptoms have lasted: the process has just started, or was paused.
func (d *diagnosis) restart(now time.Time) {
	d.diskWorked, d.committed, d.hadLeader, d.hopeful, d.serving = now, now, now, now, now
}

// next returns the verdict on the symptoms of a moment.
func (d *diagnosis) next(now time.Time, s symptoms) verdict {
	follows := s.leader.id != ""
	leaderless := !follows && !s.leader.isSelf && !s.absent
	resetUnless := func(since *time.Time, goesOn bool) {
		if !goesOn {
			*since = now
		}
	}
	resetUnless(&d.diskWorked, s.diskStalls)
	resetUnless(&d.committed, s.commitStalls)
	resetUnless(&d.hadLeader, leaderless)
	resetUnless(&d.hopeful, follows && d.last.trouble != DiskHangs && !d.last.trouble.pauses())
	resetUnless(&d.serving, s.accepting)
	// The timeouts are multiples of watchInterval, so a look that was a millisecond late must not delay the verdict by a look.
	elapsed := func(since time.Time) time.Duration { return now.Sub(since).Round(watchInterval / 10) }
	cannotCommit := elapsed(d.committed) >= d.scale.Of(commitTimeout)+s.entryTime || d.lasts(CannotCommit, s.commitStalls)
	switch {
	case elapsed(d.diskWorked) >= hangTimeout+s.writeTime || d.lasts(DiskHangs, s.diskStalls):
		// No other node can take over from the only voter, so it keeps its clients a little longer.
		d.last = verdict{DiskHangs, !s.onlyVoter || cannotCommit, peer.Condition{Silent: !s.onlyVoter, DiskHangs: true}}
	case s.second:
		d.last = verdict{trouble: SecondCluster, stops: true}
	case s.pause.Why != "":
		d.last = verdict{s.pause.Why, true, peer.Condition{Paused: s.pause.Spare}}
	case elapsed(d.resigned) < d.scale.Of(silenceTime) && !follows:
		d.last = verdict{d.why, true, peer.Condition{Silent: true}}
	case cannotCommit:
		d.last = d.resign(now, CannotCommit, s.othersCanElect)
	case s.outOfReach && s.othersCanElect && elapsed(d.serving) >= d.scale.Of(staleTimeout):
		d.last = d.resign(now, NotReachable, true)
	case d.lasts(NotReachable, leaderless): // the next leader cannot reach it either
		d.last = verdict{trouble: NotReachable}
	case elapsed(d.hadLeader) >= d.scale.Of(staleTimeout) || d.lasts(NoQuorum, leaderless):
		d.last = verdict{trouble: NoQuorum}
	case follows && !s.absent:
		d.last = d.judgeFollower(now, s)
	default:
		d.last = verdict{}
	}
	return d.last
}

// lasts reports whether the last verdict had a trouble whose symptom is still there.
func (d *diagnosis) lasts(t Trouble, symptom bool) bool { return symptom && d.last.trouble == t }

// resign returns the verdict on a leader that cannot lead. It falls silent only if the others can elect another one.
func (d *diagnosis) resign(now time.Time, why Trouble, othersCanElect bool) verdict {
	if othersCanElect {
		d.resigned, d.why = now, why
	}
	return verdict{why, true, peer.Condition{Silent: othersCanElect}}
}

// judgeFollower returns the verdict on a node that hears from a leader. A trouble ends only when the node has caught up by
// half of the timeout, so that it does not come and go.
func (d *diagnosis) judgeFollower(now time.Time, s symptoms) verdict {
	age, stale := now.Sub(s.recent), d.scale.Of(staleTimeout)
	switch was := d.last.trouble; {
	case age < stale/2:
		return verdict{}
	case was.pauses(), was == Behind && now.Sub(d.hopeful) < stale/2: // it has had no time for a report yet
		return verdict{trouble: Behind, stops: true}
	case was != CannotReachLeader && was != Behind && min(age, now.Sub(d.hopeful)) < stale:
		return verdict{}
	case s.unheard:
		return verdict{trouble: NoQuorum, stops: true}
	case now.Sub(s.confirmed) >= stale/2:
		return verdict{CannotReachLeader, true, peer.Condition{CutOff: true}}
	}
	return verdict{trouble: Behind, stops: true}
}
