package cluster

import (
	"testing"
	"time"
)

func TestAMemberThatFillsTheStreamMayMissARollCall(t *testing.T) {
	self, filling, idle := presence{ID: "n2"}, presence{ID: "n1", Busy: true}, presence{ID: "n1"}
	for name, c := range map[string]struct {
		all       attendance
		connected []string
		after     time.Duration
		want      bool
	}{
		"it is late":       {attendance{self}, []string{"n1"}, time.Second, true},
		"it hangs":         {attendance{self}, []string{"n1"}, silenceTimeout, false},
		"it was killed":    {attendance{self}, nil, time.Second, false},
		"it has given up":  {attendance{self, idle}, []string{"n1"}, time.Second, false},
		"it takes an hour": {attendance{self, filling}, []string{"n1"}, time.Hour, true},
	} {
		var busy busyMember
		start := time.Now()
		busy.holds(attendance{self, filling}, []string{"n1"}, start)
		if got := busy.holds(c.all, c.connected, start.Add(c.after)); got != c.want {
			t.Errorf("%s: busy is %v", name, got)
		}
	}
}

// Several members have a stream, and n1 misses roll calls. Its consumers lose their places if the others begin without it.
func TestAnOwnerMayMissRollCalls(t *testing.T) {
	var a absence
	n1, now := []string{"n1"}, time.Now()
	call := func(after time.Duration, complete bool) {
		now = now.Add(after)
		a.note(complete, now)
	}
	call(0, false)
	call(time.Hour, true)
	if call(time.Second, false); a.givesUp(n1, nil, now) {
		t.Error("the others give n1 up after one missed call")
	}
	if call(quietWait, false); a.givesUp(n1, n1, now) || !a.givesUp(n1, nil, now) {
		t.Error("now they must wait for n1 only if it is connected")
	}
	if call(formTimeout, false); !a.givesUp(n1, n1, now) {
		t.Error("they wait for ever for an owner that hangs")
	}
}
