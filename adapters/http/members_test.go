package http_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

func TestMembersAndStatus(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{Validators: func([]sdk.Identity, bool) any { return []map[string]any{{"name": "v"}} }})
		for address, want := range map[string]string{
			"/v1/members":    `"id":"n1"`,
			"/v1/status":     `"serving":true`,
			"/v1/whoami":     `"who":["ip:127.0.0.1"]`,
			"/v1/validators": `"name":"v"`,
			"/v1/denials":    `"denials":[]`,
		} {
			if got := a.send("GET", address, ""); got.status != 200 || !strings.Contains(got.text, want) {
				t.Errorf("%s: %d %s", address, got.status, got.text)
			}
		}
		if got := a.as("super", "admin").send("GET", "/v1/whoami", ""); !strings.Contains(got.text, `"super":true`) {
			t.Error(got.text)
		}
	})
}

// echoDoctor names the audience in its only finding, and has vitals of three members.
type echoDoctor struct{}

func (echoDoctor) Findings(_ context.Context, audience http.Audience, _ []sdk.Identity) []http.Finding {
	return []http.Finding{{Check: "audience", State: "ok", Text: fmt.Sprint("for ", audience)}}
}

func (echoDoctor) Vitals(context.Context) map[string]http.Vitals {
	v := http.Vitals{Version: "v9", DiskFree: new(uint64(7))}
	return map[string]http.Vitals{"well": v, "dead": v, "late": {Version: "v8"}}
}

// troubledHost has a dead member and one that is behind. It does not serve if stopped is set.
type troubledHost struct {
	*core.Node
	stopped bool
}

func (troubledHost) MemberStates(context.Context) []sdk.MemberState {
	return []sdk.MemberState{{Member: sdk.Member{ID: "well"}}, {Member: sdk.Member{ID: "dead"}, Problem: "gone"}, {Member: sdk.Member{ID: "late"}, Behind: 3}}
}

func (h troubledHost) Status(ctx context.Context) (sdk.Status, error) {
	status, err := h.Node.Status(ctx)
	status.Serving = status.Serving && !h.stopped
	return status, err
}

func TestDoctorNeedsTheRightToReadTheMembers(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node := open(t, core.Config{})
		a := serve(t, node, http.Config{Doctor: echoDoctor{}})
		expect := func(a *api, audience http.Audience) {
			t.Helper()
			want := fmt.Sprintf(`{"findings":[{"check":"audience","state":"ok","text":"for %d","help":""}]}`, audience)
			if got := a.send("GET", "/v1/doctor", ""); strings.TrimSpace(got.text) != want {
				t.Errorf("%d %s, want %s", got.status, got.text, want)
			}
		}
		expect(a, http.Reader)
		super := a.as("super", "admin")
		super.ask("PUT", "/v1/acl", `{"path":"/zookeeper/config","acl":[{"perms":"r","scheme":"auth","id":""}]}`, nil)
		expect(super, http.Superuser)
		a.fails("GET", "/v1/members", "", 403, "NoAuth")
		a.fails("GET", "/v1/doctor", "", 403, "NoAuth")
		expect(serve(t, troubledHost{node, true}, http.Config{Doctor: echoDoctor{}}).as("super", "admin"), http.Public)
		serve(t, node, http.Config{}).fails("GET", "/v1/doctor", "", 501, "Unimplemented")
	})
}

func TestMembersHaveVitalsUnlessTheyAreDown(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		got := serve(t, troubledHost{Node: open(t, core.Config{})}, http.Config{Doctor: echoDoctor{}}).send("GET", "/v1/members", "").text
		for _, want := range []string{
			`"behind":0,"waits":false,"up_to_date":true,"version":"v9","disk_free_bytes":7}`,
			`"problem":"gone","up_to_date":false,"version":""}`,
			`"behind":3,"waits":false,"up_to_date":false,"version":"v8"}`,
		} {
			if !strings.Contains(got, want) {
				t.Errorf("%s lacks %s", got, want)
			}
		}
	})
}

// startingHost has not met a leader since its start, and so cannot check a login.
type startingHost struct{ troubledHost }

func (startingHost) LogIn(context.Context, sdk.Credentials) ([]sdk.Identity, error) {
	return nil, sdk.ErrNotServing
}

func (startingHost) MemberStates(context.Context) []sdk.MemberState {
	return []sdk.MemberState{{Member: sdk.Member{ID: "dead", Addr: "10.0.0.2:1", Clients: "10.0.0.2:2"}, Problem: "gone"}}
}

func TestMemberThatChecksNoLoginNamesOnlyTheMembers(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node := open(t, core.Config{})
		host, cfg := startingHost{troubledHost{node, true}}, http.Config{Require: []string{"sasl"}, Doctor: echoDoctor{}}
		a := serve(t, host, cfg)
		for _, caller := range []*api{a, a.as("ann", "secret")} {
			caller.has("GET", "/v1/members", "", `{"id":"dead","peer":"","observer":false`)
			caller.has("GET", "/v1/members", "", `"problem":"unavailable"`)
			for _, address := range []string{"/v1/whoami", "/v1/status", "/v1/doctor", "/v1/node?path=/"} {
				caller.fails("GET", address, "", 503, "ConnectionLoss")
			}
		}
		serve(t, node, cfg).fails("GET", "/v1/members", "", 401, "AuthRequired")
		serve(t, startingHost{troubledHost{Node: node}}, cfg).as("ann", "secret").fails("GET", "/v1/members", "", 503, "ConnectionLoss")
		serve(t, host, http.Config{Require: []string{"x509"}}).fails("GET", "/v1/members", "", 503, "ConnectionLoss")
	})
}

// namingDoctor names the caller in its only finding.
type namingDoctor struct{ echoDoctor }

func (namingDoctor) Findings(_ context.Context, _ http.Audience, who []sdk.Identity) []http.Finding {
	return []http.Finding{{State: "ok", Text: fmt.Sprint(who)}}
}

func TestDoctorLearnsWhoTheReaderIs(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{Doctor: namingDoctor{}})
		got := a.as("ann", "secret").send("GET", "/v1/doctor", "").text
		if !strings.Contains(got, "ann") {
			t.Error(got)
		}
	})
}
