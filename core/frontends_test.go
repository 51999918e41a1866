package core

import (
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// An operator reaches the plugins of three members through one. Only n2 has the frontend, and later n3 is down.
func TestFrontendRequestsReachTheMembers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		listeners, list := members(t, "n1", "n2", "n3")
		audit := new(auditLog)
		var restarted sync.Map
		var nodes []*Node
		for i, m := range list {
			nodes = append(nodes, openQuiet(t, Config{
				ID: m.ID, PeerListener: listeners[i], Members: list, Super: []sdk.Identity{boss}, Audit: audit.add,
				Frontends: func(r FrontendRequest) MemberFrontends {
					if r.Do == "list" {
						return MemberFrontends{Frontends: []FrontendState{{Name: "lines", LastError: "private"}}}
					}
					restarted.Store(m.ID, true)
					return MemberFrontends{Lacks: m.ID != "n2" || r.Name != "lines"}
				},
			}))
		}
		awaitNewCluster(t, nodes)
		ask := func(request FrontendRequest, who ...sdk.Identity) (reply FrontendReply, code sdk.Code) {
			t.Helper()
			await(t, "an answer", func() bool { // an election ends the session
				session, err := nodes[0].Open(within(t), sdk.Login{Identities: who, Timeout: patience})
				if err != nil {
					return false
				}
				defer session.Close()
				m, err := sdk.NewCaller(session).Call(within(t), sdk.Op{Kind: sdk.OpReconfig, Members: new(request.Reshape())})
				code = m.Code
				return err == nil && (code != sdk.OK || json.Unmarshal(m.Result.Data, &reply) == nil)
			})
			return reply, code
		}

		restart := FrontendRequest{Do: "restart", Name: "lines"}
		_, code := ask(restart)
		if _, done := restarted.Load("n1"); done || code != sdk.CodeNoAuth {
			t.Errorf("a restart without a login: %v", code)
		}
		for want, who := range map[string][]sdk.Identity{"": nil, "private": {boss}} {
			if reply, _ := ask(FrontendRequest{Do: "list"}, who...); len(reply.Members) != 3 || reply.Members[2].Frontends[0].LastError != want {
				t.Errorf("the list of %v: %+v", who, reply)
			}
		}
		expect := func(request FrontendRequest, want string) {
			t.Helper()
			if reply, code := ask(request, boss); code != sdk.OK || !strings.HasPrefix(reply.Error, want) || want == "" && reply.Error != "" {
				t.Errorf("%+v: %v, %+v, want %q", request, code, reply, want)
			}
		}
		expect(FrontendRequest{Do: "restart", Name: "lines", Member: "n2"}, "")
		if _, done := restarted.Load("n3"); done {
			t.Error("a request for n2 has reached n3")
		}
		expect(restart, "")
		expect(FrontendRequest{Do: "restart", Name: "/bin/sh"}, `n1, n2, n3: no frontend has the name "/bin/sh"`)
		expect(FrontendRequest{Do: "reload", Member: "n9"}, "n9 is not a member")
		_ = nodes[2].Close()
		expect(restart, "n3: it cannot be reached")

		audit.mu.Lock()
		defer audit.mu.Unlock()
		for _, want := range []string{
			"anybody: frontend restart lines on all members: failed -102", "boss: frontend restart lines on n2: done",
			"boss: frontend restart lines on all members: failed 0",
		} {
			if !slices.Contains(audit.lines, want) {
				t.Errorf("audited %q, and not %q", audit.lines, want)
			}
		}
	})
}
