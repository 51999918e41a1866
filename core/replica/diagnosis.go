package replica

import (
	"time"

	"github.com/grove-coordination/grove/core/internal/timescale"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// symptoms are what the watchdog sees of a node at one moment.
type symptoms struct {
	leader leaderInfo
	absent bool // the node has halted, was removed or has lost its disk, and says so in its own way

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
