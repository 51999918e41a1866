package http_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// admin is the same server for its superuser.
func (a *api) admin() *api { return a.as("super", "admin") }

// bearing is the same server for the holder of a token.
func (a *api) bearing(token string) *api {
	return a.as("", "").with("Authorization", "Bearer "+token)
}

// madeToken is the answer to a request for a token.
type madeToken struct {
	Secret string `json:"token"`
	access.Token
}

func (a *api) makeToken(body string) (made madeToken) {
	a.t.Helper()
	a.ask("POST", "/v1/tokens", body, &made)
	return made
}

// addUser adds an account without a password, whose hash takes time, and returns a caller with a token of it.
func (a *api) addUser(name string, roles ...string) *api {
	a.t.Helper()
	a.ask("POST", "/v1/users", fmt.Sprintf(`{"name":%q}`, name), nil)
	for _, role := range roles {
		a.ask("PATCH", "/v1/users?name="+name, fmt.Sprintf(`{"roles":[%q]}`, role), nil)
	}
	return a.bearing(a.makeToken(fmt.Sprintf(`{"user":%q}`, name)).Secret)
}

// says fails the test unless a request succeeds with an answer that has all these texts.
func (a *api) says(method, address, body string, texts ...string) {
	a.t.Helper()
	got := a.send(method, address, body)
	if got.status >= 300 || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(got.text, text) }) {
		a.t.Errorf("%s %s %s: %d %s, want %q", method, address, body, got.status, got.text, texts)
	}
}

// TestAccountLogins: a password and a token prove the account and no digest, and satisfy a server that requires SASL.
func TestAccountLogins(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node := open(t, core.Config{})
		a, strict := serve(t, node, http.Config{}), serve(t, node, http.Config{Require: []string{"sasl"}})
		a.admin().ask("POST", "/v1/users", `{"name":"ann","password":"first"}`, nil)
		token := a.as("ann", "first").makeToken(`{}`).Secret
		for _, ann := range []*api{strict.as("ann", "first"), strict.as("ann", token), strict.as("", "").bearing(token)} {
			ann.says("GET", "/v1/whoami", "", `,"sasl:ann"],"account":{"accounts":["ann"]`)
		}
		a.as("ann", "first").ask("POST", "/v1/node", `{"path":"/mine",`+ownACL+`}`, nil)
		a.bearing(token).says("GET", "/v1/acl?path=/mine", "", `[{"perms":"cdrwa","scheme":"sasl","id":"ann"}]`)

		unknown, _ := access.NewToken()
		for _, stranger := range []*api{
			a.as("ann", "wrong"), a.as("bob", token), a.bearing(unknown), a.bearing("first"), a.bearing(""), a.bearing("a.b.c"),
		} {
			stranger.fails("GET", "/v1/status", "", 401, "AuthFailed")
		}
		if got := a.bearing(unknown).send("GET", "/v1/whoami", "").header.Get("WWW-Authenticate"); !strings.HasPrefix(got, "Bearer ") {
			t.Errorf("the challenge for a wrong token is %q", got)
		}
		a.as("bob", "any").says("GET", "/v1/whoami", "", `,"digest:bob"]}`)
		strict.as("bob", "any").fails("GET", "/v1/whoami", "", 401, "AuthRequired")
	})
}

// TestManagement: an administrator gives a team a space, its owner lets a colleague in, and all is removed again.
func TestManagement(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		root := a.admin().addUser("root", "admin")
		root.says("POST", "/v1/spaces", `{"name":"shop","path":"/shop","max_nodes":5}`, `"weight":1,"max_nodes":5`)
		root.says("PATCH", "/v1/spaces?name=shop", `{"weight":3}`, `"weight":3,"max_nodes":5`)
		ann, bob := root.addUser("ann", "shop.owner"), root.addUser("bob")
		ann.says("POST", "/v1/roles", `{"name":"shop.reader","grants":[{"path":"/shop","perms":"rw"}]}`, `"perms":"rw"`)
		var seen access.Reply
		ann.ask("GET", "/v1/review?action=change-role&name=shop.reader", "", &seen)
		guarded := "/v1/roles?name=shop.reader&guard=" + seen.Effects.Guard
		ann.says("PATCH", guarded, `{"grants":[{"path":"/shop","perms":"c"},{"path":"/shop","perms":"w"}]}`, `"perms":"cw"`)
		ann.fails("PATCH", guarded, `{"grants":[{"path":"/shop","perms":"r"}]}`, 412, "BadVersion")
		ann.says("PATCH", "/v1/roles?name=shop.reader", `{"grants":[{"path":"/shop","perms":"r"}]}`, `"perms":"r"`)
		ann.says("GET", "/v1/can?user=bob&operation=read&path=/shop", "", `"allowed":false`)
		ann.says("PATCH", "/v1/users?name=bob", `{"roles":["shop.reader"]}`, `{"name":"bob","roles":["shop.reader"]}`)
		bob.says("GET", "/v1/can?operation=read&path=/shop", "", `"allowed":true`, "the role shop.reader")
		bob.says("GET", "/v1/roles?name=shop.reader", "", `{"name":"shop.reader"`)
		bob.says("GET", "/v1/spaces", "", `{"spaces":[{"name":"shop"`)
		root.says("PATCH", "/v1/users?name=bob", `{"identities":[{"scheme":"x509","id":"CN=bob"}]}`, `"id":"CN=bob"`)

		root.says("GET", "/v1/users?limit=2", "", `"next":"bob"`, `"name":"ann"`)
		root.says("GET", "/v1/users?limit=2&after=bob", "", `{"users":[{"name":"root"`)

		made := root.send("POST", "/v1/tokens", `{"user":"bob","ttl":60000,"comment":"ci","limit":{"grants":[{"path":"/shop","perms":"r"}]}}`)
		if made.status != 201 || made.header.Get("Cache-Control") != "no-store" || !strings.Contains(made.text, `"token":"grove_`) {
			t.Errorf("%+v", made)
		}
		if list := bob.send("GET", "/v1/tokens?user=bob", "").text; !strings.Contains(list, `"comment":"ci"`) || strings.Contains(list, "grove_") {
			t.Errorf("bob's tokens: %s", list)
		}

		ann.ask("POST", "/v1/node", `{"path":"/shop/cart"}`, nil)
		ann.says("DELETE", "/v1/roles?name=shop.reader", "", `{"name":"shop.reader"`)
		root.fails("DELETE", "/v1/spaces?name=shop", "", 409, "NotEmpty")
		root.ask("DELETE", "/v1/spaces?name=shop&force=true", "", nil)
		root.ask("DELETE", "/v1/users?name=bob", "", nil)
		root.fails("GET", "/v1/users?name=bob", "", 404, "NoNode")
		root.says("GET", "/v1/spaces", "", `{"spaces":[]}`)
	})
}

// TestOwnPassword: a user replaces the password with which the request logs in. The tokens of that password end with it.
func TestOwnPassword(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		a.admin().ask("POST", "/v1/users", `{"name":"ann","password":"first"}`, nil)
		first, second := a.as("ann", "first"), a.as("ann", "second")
		console, script := a.bearing(first.makeToken(`{"bound":true}`).Secret), first.makeToken(`{}`)
		console.fails("PATCH", "/v1/users", `{"password":"stolen"}`, 403, "NoAuth")
		first.says("PATCH", "/v1/users", `{"password":"second","sasl":true,"keep_old":60000}`, `"sasl":true`, `"expires"`)
		console.ask("GET", "/v1/whoami", "", nil)
		first.ask("PATCH", "/v1/users", `{"drop_old":true}`, nil)
		first.fails("GET", "/v1/whoami", "", 401, "AuthFailed")
		console.fails("GET", "/v1/whoami", "", 401, "AuthFailed")
		second.ask("GET", "/v1/whoami", "", nil)
		a.bearing(script.Secret).fails("GET", "/v1/whoami", "", 401, "AuthFailed")
		script = second.makeToken(`{}`)
		a.bearing(script.Secret).ask("DELETE", "/v1/tokens?id="+script.ID, "", nil)
		a.bearing(script.Secret).fails("GET", "/v1/whoami", "", 401, "AuthFailed")
	})
}

func TestBadManagement(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		root, bob := a.admin(), a.admin().addUser("bob")
		token, _ := access.NewToken()
		for _, test := range []struct {
			by            *api
			request, body string
			status        int
			name, says    string
		}{
			{a, "GET /v1/users", "", 403, "NoAuth", "log in"},
			{a, "POST /v1/users", `{"name":"eve","password":""}`, 403, "NoAuth", "needs the role admin"}, // hashing would give 400
			{bob, "PATCH /v1/users?name=ann", `{"password":""}`, 403, "NoAuth", "for others"},
			{bob, "PATCH /v1/users", `{"roles":["admin"]}`, 403, "NoAuth", "needs the role admin"},
			{root, "POST /v1/users", `{"name":"bob"}`, 409, "NodeExists", "bob"},
			{root, "POST /v1/users", `{"name":"eve","password":""}`, 400, "BadArguments", "empty"},
			{root, "POST /v1/users", `{"name":"eve","sasl":true}`, 400, "BadArguments", "needs a password"},
			{root, "POST /v1/users", `{"name":"eve","role":"x"}`, 400, "BadArguments", `"role" is not known`},
			{root, "PATCH /v1/users?name=", `{"no_password":true}`, 400, "BadArguments", "name is empty"},
			{root, "DELETE /v1/users", "", 400, "BadArguments", "name is missing"},
			{root, "POST /v1/roles", `{"name":"r","grants":[{"path":"/a","perms":"x"}]}`, 400, "BadArguments", "grants[0].perms"},
			{root, "POST /v1/roles", `{"name":"r","grants":[{"path":"/a"}]}`, 400, "BadArguments", "perms is missing"},
			{root, "POST /v1/roles", `{"name":"r","rights":["all"]}`, 400, "BadArguments", "all"},
			{root, "POST /v1/tokens", `{"user":"bob","ttl":0}`, 400, "BadArguments", "ttl"},
			{root, "POST /v1/tokens", `{"user":""}`, 400, "BadArguments", "user is empty"},
			{root, "DELETE /v1/tokens?id=" + token, "", 400, "BadArguments", "its id is"},
			{root, "DELETE /v1/tokens?id=12", "", 404, "NoNode", "12"},
			{root, "GET /v1/can?path=/", "", 400, "BadArguments", "operation is missing"},
			{root.with("Origin", "http://other.example"), "DELETE /v1/users?name=bob", "", 403, "ForeignOrigin", ""},
			{root.with("Content-Type", "text/plain"), "POST /v1/tokens", `{"user":"bob"}`, 415, "UnsupportedMediaType", ""},
		} {
			method, address, _ := strings.Cut(test.request, " ")
			if got := test.by.fails(method, address, test.body, test.status, test.name); !strings.Contains(got, test.says) {
				t.Errorf("%s %s: %s, want %q", test.request, test.body, got, test.says)
			}
		}
	})
}

// TestRefusalsInASpace: an error names the missing right or the quota, and does not look like a validator's.
func TestRefusalsInASpace(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		a.admin().ask("POST", "/v1/spaces", `{"name":"shop","path":"/shop","max_nodes":2}`, nil)
		a.admin().ask("POST", "/v1/roles", `{"name":"shop.reader","grants":[{"path":"/shop","perms":"r"}]}`, nil)
		owner, reader, outsider := a.admin().addUser("ann", "shop.owner"), a.admin().addUser("bob", "shop.reader"), a.admin().addUser("eve")
		owner.ask("POST", "/v1/node", `{"path":"/shop/cart"}`, nil)
		const full = "quota exceeded: the space shop would have 3 nodes, and the limit is 2; "
		for _, test := range []struct {
			by            *api
			request, body string
			status        int
			says          string
		}{
			{outsider, "GET /v1/node?path=/shop/none", "", 403, "/shop/none: not authorized: no role of eve grants read on /shop/none"},
			{outsider, "POST /v1/node", `{"path":"/shop/new"}`, 403, "no role of eve grants"},
			{outsider, "POST /v1/lock", `{"path":"/shop/lock","lease":"` + outsider.newLease() + `"}`, 403, "no role of eve grants read on /shop/lock"},
			{a, "GET /v1/children?path=/shop", "", 403, "read on /shop needs a role"},
			{reader, "PUT /v1/data?path=/shop/cart", "", 403, "no role of bob grants write on /shop/cart"},
			{reader, "POST /v1/node", `{"path":"/shop/new"}`, 403, "no role of bob grants create on /shop/new"},
			{
				reader, "POST /v1/multi", `{"ops":[{"op":"create","path":"/free"},{"op":"delete","path":"/shop/cart"}]}`, 403,
				"ops[1]: /shop/cart: not authorized: no role of bob grants delete on /shop/cart; nothing was changed",
			},
			{owner, "POST /v1/node", `{"path":"/shop/new"}`, 507, "/shop/new: " + full},
			{owner, "POST /v1/multi", `{"ops":[{"op":"create","path":"/free"},{"op":"put","path":"/shop/new"}]}`, 507, "ops[1]: /shop/new: " + full},
		} {
			method, address, _ := strings.Cut(test.request, " ")
			got := test.by.send(method, address, test.body)
			if got.status != test.status || !strings.Contains(got.text, test.says) || strings.Contains(got.text, "refus") {
				t.Errorf("%s %s: %d %s, want %q", test.request, test.body, got.status, got.text, test.says)
			}
		}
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

func (a *api) reports(want usage.Use) {
	a.t.Helper()
	synctest.Wait()
	if uses := usage.FromMetrics(a.server.Metrics()); !slices.Contains(uses, want) {
		a.t.Errorf("the uses are %v, want %v", uses, want)
	}
}

// Two users share an address. More tokens give neither of them more watches, and the refusal comes at once.
func TestWatchesCountAgainstTheirUser(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		ann, bob := a.admin().addUser("ann"), a.admin().addUser("bob")
		first := ann.watch("", "")
		for range 511 {
			ann.watch("", "")
		}
		a.reports(usage.Use{Resource: usage.HTTPWatches, User: "ann", Amount: 512, Limit: 512})
		again := a.bearing(a.admin().makeToken(`{"user":"ann"}`).Secret)
		within(t, time.Second, func() {
			message := again.fails("GET", "/v1/watch", "", 503, "Busy")
			if !strings.Contains(message, "the user ann has 512 watches, and its limit is now 512") {
				t.Error(message)
			}
			first.leave()
			synctest.Wait()
			again.watch("", "").want("ready", "")
			bob.watch("", "").want("ready", "")
		})
	})
}

// The jobs of one user wait for a lock, each with its own token. Another user behind the same proxy still gets a session.
func TestLoginsCountAgainstTheirUser(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		ann, bob := a.admin().addUser("ann"), a.admin().addUser("bob")
		ann.take(ann.lease())
		for range 61 {
			body := fmt.Sprintf(`{"path":"/l","lease":%q,"wait":3600000}`, ann.lease())
			a.begin("POST /v1/lock HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\nContent-Type: application/json\r\n"+
				"Content-Length: %d\r\n\r\n%s", a.admin().makeToken(`{"user":"ann"}`).Secret, len(body), body)
		}
		time.Sleep(time.Second)
		bob.ask("GET", "/v1/node?path=/", "", nil)
		a.reports(usage.Use{Resource: usage.HTTPLogins, User: "ann", Amount: 61, Limit: 1024})
		a.reports(usage.Use{Resource: usage.HTTPLockWaits, User: "ann", Amount: 61, Limit: 2048})
	})
}
