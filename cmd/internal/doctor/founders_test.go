package doctor

import (
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
)

func TestDoctorWarnsOfAFounderOnlyAmongOthers(t *testing.T) {
	members := []zookeeper.MemberReport{{ID: "n1"}, {ID: "n2"}}
	probes := []Probe{{ID: "n1", Vitals: Vitals{FoundsAlone: true}}, {ID: "n2"}}
	var found Findings
	CheckFounders(&found, &zookeeper.ClusterReport{Members: members[:1]}, probes[:1])
	expect(t, found)
	CheckFounders(&found, &zookeeper.ClusterReport{Members: members}, probes)
	expect(t, found, "warning settings n1 would start a new, empty cluster if it lost its data directory")
}

func TestDoctorNotesZxidsAheadOfTheClock(t *testing.T) {
	now := time.Now()
	var found Findings
	for _, lead := range []int64{-1 << 44, 5000, 1 << 44} {
		noteZxidLead(&found, &Probe{Vitals: Vitals{Time: now, Zxid: now.UnixMilli()<<10 + lead}})
	}
	expect(t, found, "ok zxids the zxids are 198 days ahead of the clock")
}
