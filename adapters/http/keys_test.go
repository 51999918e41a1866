package http_test

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

const keyRoot sdk.KeyRoot = "/etcd"

// serveKeys returns the API of a server with a counted subtree, and a function that sends a multi.
func serveKeys(t *testing.T) (*api, func(...sdk.Op)) {
	return serveKeysOf(t, open(t, core.Config{}))
}

func serveKeysOf(t *testing.T, node *core.Node) (*api, func(...sdk.Op)) {
	session := sdk.NewReopeningCaller(node, sdk.Login{Timeout: 40 * time.Second})
	t.Cleanup(session.Close)
	do := func(ops ...sdk.Op) {
		t.Helper()
		if _, err := session.Do(t.Context(), sdk.Op{Kind: sdk.OpMulti, Ops: ops}); err != nil {
			t.Fatal(err)
		}
	}
	a := serve(t, node, http.Config{KeyRoot: keyRoot})
	a.has("GET", "/v1/keys", "", `"keys":[]`)
	a.ask("POST", "/v1/node", `{"path":"/etcd"}`, nil)
	a.has("GET", "/v1/keys", "", `"keys":[]`)
	if _, err := session.Do(t.Context(), sdk.Op{Kind: sdk.OpCountRevisions, Path: string(keyRoot)}); err != nil {
		t.Fatal(err)
	}
	return a, do
}

func putKey(key string) sdk.Op {
	return sdk.Op{Kind: sdk.OpPut, Path: keyRoot.Path(key), Data: []byte("of " + key), Parents: sdk.ModeContainer}
}

// keys follows the pages of a prefix to its end.
func (a *api) keys(prefix string, limit int) (names []string) {
	a.t.Helper()
	for after := ""; ; {
		var page struct {
			Keys []struct{ Key string }
			Next string
		}
		a.ask("GET", fmt.Sprintf("/v1/keys?prefix=%s&after=%s&limit=%d", url.QueryEscape(prefix), url.QueryEscape(after), limit), "", &page)
		for _, key := range page.Keys {
			names = append(names, key.Key)
		}
		if after = page.Next; after == "" {
			return names
		}
	}
}

func TestKeysHaveTheirOwnNamesAndOrder(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a, do := serveKeys(t)
		for _, key := range []string{"/a/b", "/a-b", "/a/", "\x00", "/a\xff\n", `/a\x"`, "/é\u202e", "50%"} {
			do(putKey(key))
		}
		all := []string{`\x00`, "/a-b", "/a/", "/a/b", `/a\\x"`, `/a\xff\n`, `/é\u202e`, "50%"}
		for limit := 1; limit <= len(all)+1; limit++ {
			if got := a.keys("", limit); !slices.Equal(got, all) {
				t.Errorf("limit %d: %q", limit, got)
			}
		}
		for prefix, want := range map[string]string{"/a/": "/a/ /a/b", `/a\xff`: `/a\xff\n`, "5": "50%", "/é": `/é\u202e`, "/none/": ""} {
			if got := strings.Join(a.keys(prefix, 2), " "); got != want {
				t.Errorf("the prefix %s has %s, want %s", prefix, got, want)
			}
		}
		lease := a.lease()
		a.ask("PUT", "/v1/node", fmt.Sprintf(`{"path":"/etcd/a/b","data":%q,"create":true,"lease":%q}`, strings.Repeat("x", 300), lease), nil)
		a.has("GET", "/v1/keys?prefix=/a/b", "", `"path":"/etcd/a/b","preview":"`+strings.Repeat("x", 100)+`","size":300`,
			`"create_revision":2,"mod_revision":10,"version":2,"lease":"`+lease, `"revision":10`)
		a.fails("GET", "/v1/keys?prefix=%5Cq", "", 400, "BadArguments")
	})
}

func TestKeysNeedTheRightsOfTheirNodes(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a, do := serveKeys(t)
		ann := a.as("ann", "x")
		for _, key := range []string{"/a", "/dir/open", "/leased", "/z"} {
			do(putKey(key))
		}
		ann.ask("PUT", "/v1/acl", `{"path":"/etcd/dir",`+ownACL+`}`, nil)
		ann.ask("PUT", "/v1/acl", `{"path":"/etcd/z",`+ownACL+`}`, nil)
		var own struct{ Lease string }
		ann.ask("POST", "/v1/lease", `{"ttl":60000,`+ownACL+`}`, &own)
		ann.ask("PUT", "/v1/node", fmt.Sprintf(`{"path":"/etcd/leased","data":"","create":true,"lease":%q}`, own.Lease), nil)

		if got := strings.Join(ann.keys("", 1), " "); got != "/a /dir/open /leased /z" {
			t.Errorf("the owner sees %s", got)
		}
		if got := strings.Join(a.keys("", 1), " "); got != "/a /leased" {
			t.Errorf("another client sees %s", got)
		}
		ann.has("GET", "/v1/keys?prefix=/l", "", `"lease":"`+own.Lease+`","ttl":60000}`)
		a.has("GET", "/v1/keys?prefix=/l", "", `"lease":"`+own.Lease+`"}`)
		a.fails("GET", "/v1/keys?prefix=/dir/", "", 403, "NoAuth")

		for i := range 51 {
			var ops []sdk.Op
			for j := range 100 {
				op := putKey(fmt.Sprint("/b", i, "-", j))
				op.ACL = []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: sdk.SchemeSASL, ID: "bob"}}}
				ops = append(ops, op)
			}
			do(ops...)
		}
		a.has("GET", "/v1/keys", "", `"next":"/a","complete":true`)
		a.has("GET", "/v1/keys?after=/a", "", `"keys":[]`, `"complete":false`)
	})
}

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

// TestWriteKeys: a create replaces no key, and a delete removes one key at one revision.
func TestWriteKeys(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a, _ := serveKeys(t)
		a.has("POST", "/v1/keys", `{"key":"/app/50%","data":"`+strings.Repeat("中", 40)+`"}`, `"path":"/etcd/app/50%25"`)
		a.ask("POST", "/v1/keys", `{"key":"/app","data":"first"}`, nil)
		a.ask("POST", "/v1/keys", `{"key":"/apple"}`, nil)
		a.fails("POST", "/v1/keys", `{"key":"/app","data":"second"}`, 409, "NodeExists")
		a.has("GET", "/v1/keys?path=/etcd/app", "", `"preview":"first","size":5,"create_revision":3`, `"complete":true,"key":"/app"`,
			`"preview":"`+strings.Repeat("中", 33)+`","size":120,"create_revision":2,"mod_revision":2,"version":1}]`)
		a.has("GET", "/v1/keys?path=/etcd", "", `"key":"/apple"`, `"key":""`)
		a.has("GET", "/v1/keys?path=/", "", `"key":"/apple"`, `"complete":true}`)
		a.has("GET", "/v1/keys?path=/other", "", `"keys":[]`, `"complete":true}`)
		a.fails("DELETE", "/v1/keys?key=/app&mod_revision=2", "", 412, "BadVersion")
		a.fails("DELETE", "/v1/keys?key=/app", "", 400, "BadArguments")
		a.fails("POST", "/v1/keys", `{"key":""}`, 400, "BadArguments")
		a.ask("DELETE", "/v1/keys?key=/app&mod_revision=3", "", nil)
		if got := strings.Join(a.keys("", 10), " "); got != "/app/50% /apple" {
			t.Errorf("the keys are %s", got)
		}
		a.as("ann", "x").ask("POST", "/v1/node", `{"path":"/etcd/ann",`+ownACL+`}`, nil)
		a.fails("POST", "/v1/keys", `{"key":"/ann/new"}`, 403, "NoAuth")
		a.fails("DELETE", "/v1/keys?key=/ann&mod_revision=1", "", 403, "NoAuth")
	})
}
