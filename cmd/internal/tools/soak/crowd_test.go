package soak

import (
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/testcluster"
	"github.com/grove-coordination/grove/cmd/internal/tools/soak/teams"
	"github.com/grove-coordination/grove/sdk"
)

// A fault is made at n1. Then a client loses its connection to n1, or that to n2, or its session.
func TestWhatAFaultMayTakeFromTheCrowd(t *testing.T) {
	losses := [...]func(*crowd){
		func(c *crowd) { c.noteDisconnect("first:1") },
		func(c *crowd) { c.noteDisconnect("second:1") },
		func(c *crowd) { c.noteLoss(teams.CrowdSessions, 1, sdk.CodeSessionExpired) },
	}
	for name, want := range map[string][len(losses)]bool{
		"kill@leader": {true, false, false},
		"stop":        {true, false, false},
		"new-key":     {true, true, false},
		"cut-off":     {true, true, true},
	} {
		kinds, err := choose([]string{name}, 3, true)
		if err != nil {
			t.Fatal(err)
		}
		var got [len(losses)]bool
		for i, lose := range losses {
			c := &crowd{report: new(teams.Report), nodes: map[string]string{"first:1": "n1", "second:1": "n2"}}
			c.expect(kinds[0], &node{Server: &testcluster.Server{ID: "n1"}})
			lose(c)
			got[i] = (&Summary{Whole: &WholeSummary{Checks: c.report.Results()}}).Good()
		}
		if got != want {
			t.Errorf("%s allows %v, want %v", name, got, want)
		}
	}
}

func TestACrowdMustReachHalfItsWriteRate(t *testing.T) {
	for writes, want := range map[int64]bool{499: false, 500: true} {
		c := &crowd{rate: 100, complete: origin}
		c.writes.Store(writes)
		var s Summary
		c.summarize(&s, origin.Add(10*time.Second))
		if s.Good() != want {
			t.Errorf("%d of 1,000 writes give the error %v", writes, s.Err())
		}
	}
}
