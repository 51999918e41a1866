package admin_test

import (
	"context"
	"net/http"
	"testing"

	"github.com/grove-coordination/grove/adapters/admin"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// surveyed is a host that knows how its members are.
type surveyed struct {
	host
	states []sdk.MemberState
}

func (s surveyed) MemberStates(context.Context) []sdk.MemberState { return s.states }

// TestReadinessNamesMembers: the first line is what probes read. Members that are well have no line.
func TestReadinessNamesMembers(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		well := sdk.MemberState{Member: sdk.Member{ID: "n1"}, Leads: true, LastIndex: 20}
		behind := sdk.MemberState{Member: sdk.Member{ID: "n2"}, LastIndex: 8, Behind: 12}
		down := sdk.MemberState{Member: sdk.Member{ID: "n3"}, Problem: "connection refused"}
		for _, test := range []struct {
			serving bool
			states  []sdk.MemberState
			code    int
			body    string
		}{
			{true, []sdk.MemberState{well}, http.StatusOK, "ok\n"},
			{true, []sdk.MemberState{well, behind, down}, http.StatusOK, "ok\nmember n2 is 12 log entries behind\nmember n3 is down: connection refused\n"},
			{false, []sdk.MemberState{well, down}, http.StatusServiceUnavailable, "no leader\nmember n3 is down: connection refused\n"},
		} {
			status := func() (sdk.Status, error) {
				return sdk.Status{Serving: test.serving, Why: "no leader", Members: make([]sdk.Member, 3)}, nil
			}
			url, _ := serve(t, admin.Config{}, surveyed{host{status: status}, test.states})
			if code, body := get(t, url+"/readyz"); code != test.code || body != test.body {
				t.Errorf("%d %q, want %d %q", code, body, test.code, test.body)
			}
		}
	})
}

// A member without a vote serves clients. Kubernetes also asks for the vote, before it stops the
// next server.
func TestReadinessWithVote(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		for role, want := range map[sdk.Role]int{sdk.RoleObserver: http.StatusServiceUnavailable, sdk.RoleFollower: http.StatusOK, sdk.RoleLeader: http.StatusOK} {
			status := func() (sdk.Status, error) {
				return sdk.Status{Serving: true, Role: role, Members: make([]sdk.Member, 1)}, nil
			}
			url, _ := serve(t, admin.Config{}, host{status: status})
			if code, body := get(t, url+"/readyz"); code != http.StatusOK {
				t.Errorf("%s: %d %s", role, code, body)
			}
			if code, body := get(t, url+"/readyz?vote"); code != want {
				t.Errorf("%s with ?vote: %d %s, want %d", role, code, body, want)
			}
		}
	})
}

func TestReadinessGivesEachAdviceOnce(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		const advice = ". Look first. Then act"
		status := func() (sdk.Status, error) {
			return sdk.Status{Why: "left out" + advice, Warnings: []string{"members: n2 calls" + advice}}, nil
		}
		url, _ := serve(t, admin.Config{}, surveyed{host{status: status}, []sdk.MemberState{
			{Member: sdk.Member{ID: "n2"}, Problem: "a stranger" + advice}, {Member: sdk.Member{ID: "n3"}, Problem: "a stranger" + advice},
		}})
		want := "left out" + advice + "\nmembers: n2 calls\nmember n2 is down: a stranger\nmember n3 is down: a stranger\n"
		if _, body := get(t, url+"/readyz"); body != want {
			t.Errorf("%q, want %q", body, want)
		}
	})
}

// distant is a host whose other members take longer to answer than any probe waits.
type distant struct{ host }

func (distant) MemberStates(ctx context.Context) []sdk.MemberState {
	<-ctx.Done()
	return []sdk.MemberState{{Problem: "no answer"}}
}

func TestReadinessDoesNotWaitForDistantMembers(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		url, _ := serve(t, admin.Config{}, distant{host{status: serving}})
		code, body := get(t, url+"/readyz")
		if code != 200 || body != "ok\nnot all members have answered within 900ms: 'grove doctor' waits longer\n" {
			t.Errorf("%d %q", code, body)
		}
	})
}
