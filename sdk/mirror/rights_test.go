package mirror_test

import (
	"testing"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/mirror"
)

func (s *story) manage(request access.Request) {
	s.Helper()
	_, err := s.server.Host().(*core.Node).Access(s.Context(), sdk.Operator{Identities: []sdk.Identity{sdk.Super}}, request)
	if err != nil {
		s.Fatal(err)
	}
}

func TestSessionsFollowRolesAndSpaces(t *testing.T) {
	for root, hidden := range map[string]string{"/app": "/app=", "/app/team": ""} {
		t.Run(root, func(t *testing.T) {
			play(t, func(s *story) {
				s.put("/app/team", "1")
				whole := map[string]string{"/app": "/app= /app/team=1", "/app/team": "/app/team=1"}[root]
				token, hash := access.NewToken()
				s.manage(access.Request{Do: access.AddAccount, Name: "ann"})
				s.manage(access.Request{Do: access.AddToken, Name: "ann", TokenHash: hash})
				config := s.server.Config("site")
				config.Auth = []client.Credential{{Scheme: sdk.SchemeAccount, Secret: []byte(token)}}
				s.keep(mirror.Client(config), root)
				s.expect(1, whole)
				s.manage(access.Request{Do: access.AddSpace, Name: "team", Path: "/app/team"})
				s.expect(1, hidden)
				s.manage(access.Request{Do: access.ChangeAccount, Name: "ann", Roles: []string{"team.owner"}})
				s.expect(1, whole)
				s.manage(access.Request{Do: access.ChangeAccount, Name: "ann", RemoveRoles: []string{"team.owner"}})
				s.expect(1, hidden)
				s.manage(access.Request{Do: access.RemoveSpace, Name: "team", Force: true})
				s.expect(1, whole)
			})
		})
	}
}
