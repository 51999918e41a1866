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
