package doctor

import (
	"slices"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/access/clientcerts"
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

func TestExpiringClientCertificatesAreNamedOnceToThoseWhoMaySeeThem(t *testing.T) {
	now := time.Now()
	member := Probe{Vitals: Vitals{
		Time: now, Certificates: []Certificate{{NotAfter: now.AddDate(1, 0, 0)}},
		ClientCertificates: []clientcerts.Certificate{{Subject: "CN=old", Expires: now.Add(-time.Hour)}, {Subject: "CN=billing", Expires: now.Add(5 * time.Hour)}},
	}}
	expect := func(probes []Probe, want ...string) {
		t.Helper()
		var found Findings
		checkMemberCertificates(&found, probes)
		if !slices.EqualFunc(found, want, func(f Finding, text string) bool { return f.Text == text && f.State == Warning }) {
			t.Errorf("got %v, want %q", found, want)
		}
	}
	expect([]Probe{member.Redacted()}, "a client's certificate is in use, and has expired")
	expect([]Probe{member, member},
		`the client certificate "CN=old" is in use, and has expired`, `the client certificate "CN=billing" is in use, and expires in 5 hours`)
}
