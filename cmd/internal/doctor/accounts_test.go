package doctor

import (
	"strings"
	"testing"
)

func TestAccountFindings(t *testing.T) {
	many := SomeUsers(strings.Fields("a b c d e f g"))
	for _, test := range []struct {
		accounts    Accounts
		redacted    bool
		state, text string
	}{
		{accounts: Accounts{Super: true}},
		{accounts: Accounts{Count: 2, Admins: 1}, state: OK, text: "an administrator can log in"},
		{accounts: Accounts{Count: 2}, state: Problem, text: "auth.super is empty"},
		{accounts: Accounts{Count: 2, Super: true}, state: Warning, text: "only auth.super manages the accounts"},
		{accounts: Accounts{Count: 9, Admins: 1, Hidden: many}, state: Warning, text: ": a, b, c, d, e and 2 more"},
		{accounts: Accounts{Hashed: many}, redacted: true, state: Warning, text: ": 7 of the users"},
	} {
		probe := Probe{ID: "n1", Vitals: Vitals{Serving: true, Accounts: test.accounts}}
		if test.redacted {
			probe = probe.Redacted()
		}
		var found Findings
		checkAccounts(&found, []Probe{probe, {ID: "starts", Vitals: Vitals{Accounts: Accounts{Count: 1, Admins: 1}}}})
		if test.state == "" && len(found) == 0 {
			continue
		}
		if len(found) != 1 || found[0].State != test.state || !strings.HasSuffix(found[0].Text, test.text) {
			t.Errorf("%+v: %+v", test.accounts, found)
		}
	}
}
