package doctor

import (
	"slices"
	"testing"
	"time"
)

func TestExpiringTokensAreNamedOnceToThoseWhoMaySeeThem(t *testing.T) {
	now := time.Now()
	anns, bens := Token{"a1", "ann", "labels", now.Add(72 * time.Hour)}, Token{"b1", "ben", "", now.Add(5 * time.Hour)}
	member := func(tokens ...Token) Probe {
		return Probe{Vitals: Vitals{Time: now, Serving: true, Accounts: Accounts{Expiring: tokens}}}
	}
	expect := func(probes []Probe, want ...string) {
		t.Helper()
		var found Findings
		checkAccounts(&found, probes)
		var got []string
		for _, f := range found {
			if f.Check == "tokens" && f.State == Warning {
				got = append(got, f.Text)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	const ofAnn = `the token a1 of ann ("labels") is in use, and expires in 3 days`
	both := member(bens, anns)
	expect([]Probe{both.Redacted()})
	expect([]Probe{member(), member(anns), both}, "the token b1 of ben is in use, and expires in 5 hours", ofAnn)
}
