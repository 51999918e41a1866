package doctor

import (
	"fmt"
	"strings"
	"testing"
)

func TestDamageIsAProblemUntilItIsRepaired(t *testing.T) {
	for _, test := range []struct {
		damage *Integrity
		want   string
	}{
		{nil, "[]"}, // the member has not answered
		{&Integrity{}, "no member has found damage"},
		{&Integrity{Found: 2, Last: "entry 7 is damaged"}, "n1 has repaired damage in its data directory (2 since its start): entry 7"},
		{&Integrity{Found: 1, Unrepaired: []string{"entry 7 is damaged"}}, "n1 has not repaired its data directory yet: entry 7"},
	} {
		var found Findings
		probes := []Probe{{ID: "n1", Vitals: Vitals{Integrity: test.damage}}}
		checkIntegrity(&found, &probes[0])
		confirmIntegrity(&found, probes)
		if got := fmt.Sprint(found); !strings.Contains(got, test.want) || strings.Count(got, "integrity ") > 1 {
			t.Errorf("%+v: %s", test.damage, got)
		}
	}
}

func TestChangeLogThatIsNotWrittenIsReported(t *testing.T) {
	for log, want := range map[ChangeLog]string{
		{}:                           "[]",
		{Holes: 1, Failure: "hangs"}: "n1 cannot write its change log: hangs",
		{Revisions: "full"}:          "n1 cannot write the earlier revisions of etcd's keys: full",
		{Holes: 2}:                   "could not write its change log in time (2 since its start)",
	} {
		var found Findings
		checkChangeLog(&found, &Probe{ID: "n1", Vitals: Vitals{ChangeLog: log}})
		if got := fmt.Sprint(found); !strings.Contains(got, want) {
			t.Errorf("%+v: %s", log, got)
		}
	}
}
