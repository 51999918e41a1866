package zookeeper

import (
	"fmt"
	"testing"
	"time"
)

// TestComplaints: one a second for each address, and no memory beyond a bound.
func TestComplaints(t *testing.T) {
	var c complaints
	now := time.Now()
	for _, step := range []struct {
		address string
		after   time.Duration
		allowed bool
	}{{"a", 0, true}, {"a", 999 * time.Millisecond, false}, {"b", 999 * time.Millisecond, true}, {"a", time.Second, true}} {
		if got := c.allow(step.address, now.Add(step.after)); got != step.allowed {
			t.Errorf("%s after %v: %t", step.address, step.after, got)
		}
	}
	for i := range 2 * maxComplaints {
		c.allow(fmt.Sprint(i), now.Add(time.Second))
	}
	if len(c.last) != maxComplaints || c.allow("new", now.Add(time.Second)) || !c.allow("new", now.Add(2*time.Second)) {
		t.Errorf("%d addresses remembered", len(c.last))
	}
}
