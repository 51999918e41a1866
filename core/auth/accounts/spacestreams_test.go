package accounts

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/sdk/access"
)

func TestPathsOfAStreamFollowTheRolesUntilTheyAreSet(t *testing.T) {
	s := newStreamStory(t)
	hasPaths := func(name, want string) {
		t.Helper()
		s.restartAfter(0)
		if got := strings.Join(streamsOf(s.table, name)[0].Paths, " "); got != want {
			t.Fatalf("the stream of %s has the paths %q, want %q", name, got, want)
		}
	}
	give := func(role string) {
		s.must(super, access.Request{Do: access.ChangeAccount, Name: "ann", Roles: []string{role}})
	}
	add := Change{Request: &addOwnStream, FollowRoles: true}
	s.apply(s.as("ann"), add)
	hasPaths("ann", "/a")
	s.must(super, access.Request{Do: access.AddRole, Name: "prices", Grants: grant("/a/prices")})
	give("prices")
	hasPaths("ann", "/a")
	s.must(super, access.Request{Do: access.ChangeRole, Name: "prices", Grants: grant("/b/prices")})
	hasPaths("ann", "/a /b")
	give(access.AdminRole)
	hasPaths("ann", "/")
	s.must(super, setStream("ann", "/a/x"))
	give("b.owner")
	hasPaths("ann", "/a/x")

	s.at.Level = feature.Level(feature.SpaceStreams) - 1
	s.apply(s.as("ben"), add)
	hasPaths("ben", "/")
}
