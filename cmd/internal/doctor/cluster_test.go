package doctor

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/doctor/survey"
)

func TestFindingsClaimOnlyWhatIsKnown(t *testing.T) {
	type members = []zookeeper.MemberReport
	healthy := members{{ID: "n1", Leads: true, Level: 7}, {ID: "n2", Level: 7}}
	degraded := members{healthy[0], healthy[1], {ID: "n3", Problem: "gone"}}
	for _, c := range []struct {
		members members
		second  Probe
		want    string
	}{
		{healthy, Probe{ID: "n2"}, "{disk ok the disks have free space }"},
		{degraded, Probe{ID: "n2", Error: "refused"}, "{disk ok the disks have free space (not checked: n2, n3) }"},
		{degraded, Probe{ID: "n2"}, "the members that have answered support 7 grove member upgrade, once all members answer}"},
		{members{healthy[0], healthy[1], degraded[2], {ID: "n4", Problem: "gone"}}, Probe{ID: "n2"}, "{quorum warning this member reaches only 2 of 4"},
		{healthy, Probe{ID: "n2", Vitals: Vitals{Frontends: []Frontend{{Name: "redis", State: "starting"}}}}, "(starting) read the log"},
		{degraded, Probe{ID: "n2"}, "n3 is down: gone start it, or read its log"},
		{healthy, Probe{ID: "n2", Vitals: Vitals{Warnings: []string{"members: they cannot follow the StatefulSet: 403"}}}, "403 grove manual kubernetes}"},
	} {
		var found Findings
		first := Probe{ID: "n1", Vitals: Vitals{Time: time.Now()}}
		c.second.Time = first.Time
		CheckCluster(&found, survey.Result{Report: &zookeeper.ClusterReport{Node: "n1", Level: 6, Members: c.members}}, []Probe{first, c.second})
		if !strings.Contains(fmt.Sprint(found), c.want) {
			t.Errorf("%v lacks %q", found, c.want)
		}
	}
}

// The member and the command have missed a stage of a rotation of the CA.
func TestMembersThatRefuseTheQuestionAreNotDown(t *testing.T) {
	report := &zookeeper.ClusterReport{Node: "n1", Problem: "no leader", Members: []zookeeper.MemberReport{
		{ID: "n1"}, {ID: "n2", Problem: "EOF"}, {ID: "n3", Problem: "remote error: tls: bad certificate"},
	}}
	for _, err := range []error{errors.New("tls: failed to verify certificate"), survey.ErrNoReport} {
		var found Findings
		CheckCluster(&found, survey.Result{Report: report, Answers: []survey.Answer{
			{Address: "a", Report: report}, {Address: "b", Member: "n2", Err: err}, {Address: "c", Member: "n3"},
		}}, nil)
		if text := fmt.Sprint(found); strings.Contains(text, "is down") || strings.Contains(text, "no quorum") || !strings.Contains(text, err.Error()) {
			t.Errorf("after %q, doctor says %s", err, text)
		}
	}
}
