package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/cmd/internal/doctor/survey"
)

// Observers do not count for the quorum, unknown values are dashes, and many warnings do not push a problem off the screen.
func TestStatusOfTroubledCluster(t *testing.T) {
	now := time.Now()
	report := &zookeeper.ClusterReport{Node: "n2", Members: []zookeeper.MemberReport{
		{ID: "n1", Leads: true, Clients: "a:2281"}, {ID: "n2", Behind: 7}, {ID: "n3", Problem: "no answer"},
		{ID: "n4", Observer: true}, {ID: "n5", Observer: true, Waits: true},
	}}
	probes := []doctor.Probe{
		{ID: "n1", Vitals: doctor.Vitals{Version: "1.0", Time: now, Started: now.Add(-50 * time.Hour), DiskFree: new(uint64(3 << 29)), LastBackup: now}},
		{ID: "n2", Error: "no admin port"},
		{ID: "n4", Vitals: doctor.Vitals{Time: now, Started: now.Add(-time.Minute), LastBackup: now.Add(-time.Hour)}},
	}
	found := append(slices.Repeat(doctor.Findings{{State: doctor.OK}, {State: doctor.Warning, Check: "lag", Text: "slow"}}, 7),
		doctor.Finding{State: doctor.Problem, Check: "disk", Text: "full"})
	want := `health:       problem (reported by n2)
leader:       n1
voters:       2 of 3 up, and a quorum needs 2
last backup:  ` + now.UTC().Format(time.RFC3339) + `

MEMBER  ROLE      STATE  ADDRESS  LAG  UPTIME  DISK FREE  VERSION
n1      leader    up     a:2281   0    2d2h    1.5 GiB    1.0
n2      voter     up     -        7    -       -          -
n3      voter     down   -        -    -       -          -
n4      observer  up     -        0    1m0s    -          -
n5      joining   up     -        0    -       -          -

problem  disk  full
warning  lag   slow
warning  lag   slow
warning  lag   slow
warning  lag   slow
warning  lag   slow
and 2 more
'grove doctor' lists all checks, with advice.`
	if got := summarize(survey.Result{Report: report}, probes, found).text(); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}
