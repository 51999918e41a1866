package core

import (
	"errors"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

func TestOnlyAWatcherThatLosesItsRightIsDisconnected(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		token := withTeam(t, n)
		mustAccess(t, n, access.Request{Do: access.AddRole, Name: "team.all", Grants: grantOn("/team", sdk.PermRead)})
		mustAccess(t, n, access.Request{Do: access.AddRole, Name: "auditor", Grants: grantOn("/", sdk.PermRead)})
		reader, all := []string{"team.reader"}, []string{"team.all"}
		swap := func(from, to []string) access.Request {
			return access.Request{Do: access.ChangeAccount, Name: "ben", RemoveRoles: from, Roles: to}
		}
		for _, step := range []struct {
			name        string
			change      access.Request
			stays, ends string // watched paths
		}{
			{"a wider role", swap(reader, all), "/team/app", ""},
			{"a narrower role", swap(all, reader), "/team/app/x", "/team/other"},
			{"a new space", access.Request{Do: access.AddSpace, Name: "new", Path: "/new"}, "/team/hidden-before", "/new/x"},
			{"a removed role", access.Request{Do: access.RemoveRole, Name: "team.reader"}, "/", "/team/app"},
			{"a first role", swap(nil, all), "/new/x", ""},
			{"a role above the spaces", swap(nil, []string{"auditor"}), "/new/x", ""},
			{"the loss of that role", swap([]string{"auditor"}, nil), "/team/app", "/new/x"},
			{"a removed space", access.Request{Do: access.RemoveSpace, Name: "team", Force: true}, "/team/app", ""},
		} {
			watchers := map[string]*client{}
			for _, path := range []string{step.stays, step.ends} {
				if path != "" {
					watchers[path] = loggedInWith(t, n, token)
					watchers[path].must(sdk.Op{Kind: sdk.OpAddWatch, Path: path, Type: sdk.WatchPersistent})
				}
			}
			mustAccess(t, n, step.change)
			for path, c := range watchers {
				if _, err := c.try(get("/")); errors.Is(err, sdk.ErrRevoked) != (path == step.ends) {
					t.Errorf("after %s, the watcher of %s gets %v", step.name, path, err)
				}
			}
		}
	})
}

func TestAWatcherThatGivesUpItsRoleGetsTheReplyFirst(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		token, owner := withTeam(t, n), []string{"team.owner"}
		mustAccess(t, n, access.Request{Do: access.ChangeAccount, Name: "ben", Roles: owner})
		ben := loggedInWith(t, n, token)
		ben.must(sdk.Op{Kind: sdk.OpGetChildren, Path: "/team", Watch: true})
		if reply := ben.manage(access.Request{Do: access.ChangeAccount, Name: "ben", RemoveRoles: owner}); reply.Error != "" {
			t.Fatal(reply.Error)
		}
		ben.isRevokedWithin(time.Second)
	})
}
