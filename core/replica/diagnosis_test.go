package replica

import (
	"testing"
	"time"
)

// watch gives a diagnosis the same symptoms for some time, and returns its last verdict.
func watch(d *diagnosis, now *time.Time, s symptoms, during time.Duration) (v verdict) {
	for end := now.Add(during); now.Before(end); {
		*now = now.Add(watchInterval)
		v = d.next(*now, s)
	}
	return v
}

// Heartbeats pass and entries do not, as on a line that drops large packets.
func TestLeaderThatCannotCommit(t *testing.T) {
	for _, othersCanElect := range []bool{false, true} {
		d, now := new(diagnosis), time.Now()
		d.restart(now)
		s := symptoms{leader: leaderInfo{isSelf: true}, commitStalls: true, entryTime: time.Minute, othersCanElect: othersCanElect}
		if v := watch(d, &now, s, time.Minute); v != (verdict{}) {
			t.Errorf("while a large entry is on its way: %+v", v)
		}
		if v := watch(d, &now, s, commitTimeout); v.trouble != CannotCommit || !v.stops || v.condition.Silent != othersCanElect {
			t.Errorf("the others can elect: %v; afterwards: %+v", othersCanElect, v)
		}
		if v := watch(d, &now, symptoms{leader: s.leader}, silenceTime); v != (verdict{}) {
			t.Errorf("after a commit: %+v", v)
		}
	}
}

func TestPausedProcessBlamesNeitherDiskNorLeader(t *testing.T) {
	d, now := new(diagnosis), time.Now()
	d.restart(now)
	s := symptoms{leader: leaderInfo{id: "n1"}, diskStalls: true, confirmed: now, recent: now}
	now = now.Add(time.Hour)
	d.restart(now)
	if v := watch(d, &now, s, time.Second); v != (verdict{}) {
		t.Errorf("a second after the pause: %+v", v)
	}
	if v := watch(d, &now, s, time.Second); v.trouble != DiskHangs {
		t.Errorf("two seconds after the pause: %+v", v)
	}
}

// The last look before a disk stalls is a millisecond late, and the following looks are on time.
func TestLateLookDoesNotDelayAVerdict(t *testing.T) {
	d, now := new(diagnosis), time.Now()
	d.restart(now.Add(time.Millisecond))
	if v := watch(d, &now, symptoms{leader: leaderInfo{isSelf: true}, diskStalls: true}, hangTimeout); v.trouble != DiskHangs {
		t.Errorf("after %v: %+v", hangTimeout, v)
	}
}

func TestFollowerThatIsBehindReturnsWhenItHasCaughtUpWell(t *testing.T) {
	d, now := new(diagnosis), time.Now()
	d.restart(now.Add(-time.Minute))
	for _, step := range []struct {
		age  time.Duration
		want Trouble
	}{{2 * time.Second, ""}, {3 * time.Second, Behind}, {2 * time.Second, Behind}, {time.Second, ""}} {
		if v := d.next(now, symptoms{leader: leaderInfo{id: "n1"}, confirmed: now, recent: now.Add(-step.age)}); v.trouble != step.want {
			t.Errorf("with data of %v ago: %+v", step.age, v)
		}
	}
}
