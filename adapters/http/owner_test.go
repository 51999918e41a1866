package http_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/simtest"
)

// serveTeams returns a server whose keys lie below a private root, and the owner of three spaces there. Another team has
// some keys before hers.
func serveTeams(t *testing.T, foreignKeys int) (admin, ann *api) {
	a, do := serveKeys(t)
	for _, key := range []string{"/bank/x", "/public", "/shop", "/shop-old/x", "/shop/a", "/shop/web/b", "/z/deep/c", "/z/x", "job/d", "x"} {
		do(putKey(key))
	}
	for i := 0; i < foreignKeys; i += 100 {
		var ops []sdk.Op
		for j := range 100 {
			ops = append(ops, putKey(fmt.Sprint("/bank/", i+j)))
		}
		do(ops...)
	}
	admin = a.admin()
	for name, key := range map[string]string{"bank": "/bank", "shop": "/shop", "deep": "/z/deep", "job": "job"} {
		admin.ask("POST", "/v1/spaces", fmt.Sprintf(`{"name":%q,"path":%q}`, name, keyRoot.Path(key)), nil)
	}
	for _, path := range []string{"/etcd", "/etcd/z", "/etcd/%-"} {
		admin.ask("PUT", "/v1/acl", `{"path":"`+path+`",`+ownACL+`}`, nil)
	}
	admin.ask("POST", "/v1/roles", `{"name":"shop.web","grants":[{"path":"/etcd/shop/web","perms":"r"},{"path":"/etcd/shop/none","perms":"r"}]}`, nil)
	return admin, admin.addUser("ann", "shop.owner", "deep.owner", "job.owner")
}

func TestTeamsFindTheirKeysBelowPrivateParents(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		admin, ann := serveTeams(t, 0)
		admin.ask("POST", "/v1/roles", `{"name":"audit","grants":[{"path":"/","perms":"r"}]}`, nil)
		limited := admin.bearing(admin.makeToken(`{"user":"ann","limit":{"grants":[{"path":"/etcd/shop/a","perms":"r"}]}}`).Secret)
		const ofAnn = "/etcd/shop /etcd/shop/a /etcd/shop/web/b /etcd/z/deep/c"
		for name, test := range map[string]struct {
			caller      *api
			keys, nodes string
		}{
			"owner":         {ann, "/shop /shop/a /shop/web/b /z/deep/c job/d", "/etcd/%-/job/d " + ofAnn},
			"member":        {admin.addUser("bob", "shop.web"), "/shop/web/b", "/etcd/shop/web/b"},
			"limited token": {limited, "/shop/a", "/etcd/shop/a"},
			"auditor":       {admin.addUser("eve", "audit"), "/bank/x /shop /shop/a /shop/web/b /z/deep/c job/d", "/etcd/%-/job/d /etcd/bank/x " + ofAnn},
		} {
			for _, limit := range []int{1, 2, 100} {
				if got := strings.Join(test.caller.keys("", limit), " "); got != test.keys {
					t.Errorf("the %s lists %s in pages of %d, want %s", name, got, limit, test.keys)
				}
				for _, root := range []string{"/", "/etcd"} {
					got, _, _ := test.caller.find(fmt.Sprint("data=of+&path=", root, "&limit=", limit))
					if strings.Join(got, " ") != test.nodes {
						t.Errorf("the %s finds %s below %s in pages of %d, want %s", name, got, root, limit, test.nodes)
					}
				}
			}
		}
		if got, _, _ := ann.find("path=/&name=bank"); len(got) > 0 {
			t.Errorf("the owner learns of %s", got)
		}
		ann.fails("GET", "/v1/keys?prefix=/bank/", "", 403, "NoAuth")
		ann.fails("GET", "/v1/search?path=/etcd/bank", "", 403, "NoAuth")
	})
}

func TestKeysOfOtherTeamsDoNotFillAPage(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		admin, ann := serveTeams(t, 5100)
		ann.says("GET", "/v1/keys", "", `"key":"/shop/a"`, `"key":"job/d"`, `"complete":true`)
		admin.ask("PUT", "/v1/acl", `{"path":"/etcd","acl":[{"perms":"r","scheme":"world","id":"anyone"}]}`, nil)
		ann.says("GET", "/v1/keys", "", `"key":"/public"`, `"key":"/shop/a"`, `"key":"job/d"`, `"complete":true`)
	})
}

func TestUserOfEtcdFindsTheKeysOfItsRange(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node := open(t, core.Config{})
		a, do := serveKeysOf(t, node)
		do(putKey("/a/1"), putKey("/b/1"), putKey("/b/2"), putKey("/c/1"), putKey("/d/1"))
		by := sdk.Operator{Identities: []sdk.Identity{sdk.Super, access.KeysFrontend(keyRoot)}}
		for _, request := range []access.Request{
			{Do: access.AddRole, Name: "etcd/root"}, {Do: access.AddAccount, Name: "etcd/root", Roles: []string{"etcd/root"}},
			{Do: access.AddRole, Name: "etcd/app"}, {Do: access.AddAccount, Name: "etcd/app", Roles: []string{"etcd/app"}},
			{Do: access.ChangeRole, Name: "etcd/app", Range: &access.Range{Start: "/b/2", End: "/d", Perms: access.Perms(sdk.PermRead)}},
			{Do: access.EnableKeys},
		} {
			request.Keys = keyRoot
			_, err := node.Access(t.Context(), by, request)
			if err != nil {
				t.Fatal(request.Do, err)
			}
		}
		app := a.bearing(a.admin().makeToken(`{"user":"etcd/app"}`).Secret)
		if got := strings.Join(app.keys("", 1), " "); got != "/b/2 /c/1" {
			t.Errorf("the user lists %s", got)
		}
		a.admin().says("GET", "/v1/permissions?path=/etcd/c/1", "", `"users":[{"name":"etcd/app","perms":"r"}`)
	})
}

func TestPermissionsJoinRolesAndTheACL(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		admin, ann := serveTeams(t, 0)
		bob, eve := admin.addUser("bob", "shop.web"), admin.addUser("eve", "bank.owner")
		const address = "/v1/permissions?path=/etcd/shop/web/b"
		for _, manager := range []*api{ann, admin} {
			manager.says("GET", address, "", `"space":"shop"`, `{"name":"shop.web","perms":"r"}`, `"more":false`,
				`"users":[{"name":"ann","perms":"cdrwa"},{"name":"bob","perms":"r"},{"name":"world:anyone","perms":""}]`)
		}
		bob.says("GET", address, "", `"own":"r","users":[],"roles":[{"name":"shop.web","perms":"r"}]`)
		eve.fails("GET", address, "", 403, "NoAuth")

		ann.ask("PUT", "/v1/acl", `{"path":"/etcd/shop/web/b","acl":[{"perms":"r","scheme":"sasl","id":"ann"},{"perms":"rw","scheme":"sasl","id":"eve"}]}`, nil)
		ann.says("GET", address, "", `{"name":"ann","perms":"dra"},{"name":"bob","perms":""},{"name":"sasl:eve","perms":""}`)
	})
}
