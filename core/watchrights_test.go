package core

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

func TestOnlyAWatcherThatLosesOrGainsItsRightIsDisconnected(t *testing.T) {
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
			{"a wider role", swap(reader, all), "/team/app", "/team/other"},
			{"a narrower role", swap(all, reader), "/team/app/x", "/team/other"},
			{"a new space", access.Request{Do: access.AddSpace, Name: "new", Path: "/new"}, "/team/hidden-before", "/new/x"},
			{"a removed role", access.Request{Do: access.RemoveRole, Name: "team.reader"}, "/", "/team/app"},
			{"a first role", swap(nil, all), "/new/x", "/team/app"},
			{"a role above the spaces", swap(nil, []string{"auditor"}), "/team/app", "/new/x"},
			{"the loss of that role", swap([]string{"auditor"}, nil), "/team/app", "/new/x"},
			{"a removed space", access.Request{Do: access.RemoveSpace, Name: "team", Force: true}, "/team/app", ""},
			{"a removed space of others", access.Request{Do: access.RemoveSpace, Name: "new", Force: true}, "/", "/new/x"},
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

func TestOneShotWatchesFireWhenTheirRoleReturns(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		token, reader := withTeam(t, n), []string{"team.reader"}
		ann := loggedInWith(t, n, "ann:first")
		ann.must(create("/team/app", "0"))
		ann.must(create("/team/app/gone", ""))
		ann.must(create("/team/other", ""))
		mustAccess(t, n, access.Request{Do: access.ChangeAccount, Name: "ben", RemoveRoles: reader})
		ben := loggedInWith(t, n, token)
		ben.must(sdk.Op{Kind: sdk.OpSetWatches, Watches: &sdk.Watches{
			RelativeZxid: n.store.Zxid(), Data: []string{"/", "/team/app", "/team/app/gone", "/team/other"}, Child: []string{"/team/app"},
		}})
		ann.must(set("/team/app", "1"))
		ann.must(sdk.Op{Kind: sdk.OpDelete, Path: "/team/app/gone", Version: sdk.AnyVersion})
		ben.must(sdk.Op{Kind: sdk.OpCheckWatches, Path: "/team/app", Type: sdk.WatchData}) // it must not reveal the change
		if len(ben.events) > 0 {
			t.Errorf("without the role, the watcher gets %+v", ben.events)
		}

		mustAccess(t, n, access.Request{Do: access.ChangeAccount, Name: "ben", Roles: reader})
		ann.must(set("/team/app", "2"))
		ben.must(sdk.Op{Kind: sdk.OpPing})
		var got []sdk.Event
		for _, e := range ben.events {
			got = append(got, sdk.Event{Kind: e.Kind, Path: e.Path})
		}
		want := []sdk.Event{
			{Kind: sdk.EventDataChanged, Path: "/team/app"}, {Kind: sdk.EventDeleted, Path: "/team/app/gone"},
			{Kind: sdk.EventChildrenChanged, Path: "/team/app"},
		}
		if !slices.Equal(got, want) {
			t.Errorf("with the role back, the watcher gets %+v", got)
		}
	})
}

func TestARecursiveWatcherAboveASpaceIsDisconnectedWhenThatIsHiddenOrRevealed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		token := withTeam(t, n)
		beside := loggedInWith(t, n, token)
		beside.must(sdk.Op{Kind: sdk.OpAddWatch, Path: "/team", Type: sdk.WatchRecursive})
		for _, change := range []access.Request{
			{Do: access.AddSpace, Name: "new", Path: "/new"}, {Do: access.ChangeAccount, Name: "ben", Roles: []string{"new.owner"}},
		} {
			above := loggedInWith(t, n, token)
			above.must(sdk.Op{Kind: sdk.OpAddWatch, Path: "/", Type: sdk.WatchRecursive})
			mustAccess(t, n, change)
			above.isRevokedWithin(time.Second)
			beside.must(get("/"))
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
