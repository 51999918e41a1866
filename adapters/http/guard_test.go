package http_test

import (
	"fmt"
	nethttp "net/http"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// TestForeignPages: the page of another site can neither read nor write, whatever the browser sends with its requests.
func TestForeignPages(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{Hosts: []string{"grove.example"}})
		own := strings.TrimPrefix(a.url, "http://")
		_, port, _ := strings.Cut(own, ":")
		for _, host := range []string{own, "localhost:" + port, "LOCALHOST", "grove.example", "Grove.Example.:80", "[::1]:80", "10.1.2.3"} {
			a.with("Host", host).ask("GET", "/v1/node?path=/", "", nil)
		}
		for _, host := range []string{"evil.example", "localhost.evil.example", "127.0.0.1.evil.example:" + port, "xlocalhost"} {
			a.with("Host", host).fails("GET", "/v1/node?path=/", "", 421, "UnknownHost")
		}
		a.with("Origin", a.url).ask("POST", "/v1/node", `{"path":"/own"}`, nil)
		for _, origin := range []string{"http://evil.example", "null", "http://localhost:1", "http://127.0.0.1", "x", "https://" + own + ".evil.example"} {
			a.with("Origin", origin).fails("POST", "/v1/node", `{"path":"/evil"}`, 403, "ForeignOrigin")
			a.with("Origin", origin).fails("GET", "/v1/node?path=/", "", 403, "ForeignOrigin")
		}
		for site, status := range map[string]int{"same-origin": 200, "none": 200, "same-site": 403, "cross-site": 403} {
			if got := a.with("Sec-Fetch-Site", site).send("GET", "/v1/node?path=/", ""); got.status != status {
				t.Errorf("%s: %d", site, got.status)
			}
		}
		got := a.with("Origin", "http://evil.example").send("OPTIONS", "/v1/node", "")
		if got.status != 403 || got.header.Get("Access-Control-Allow-Origin") != "" {
			t.Errorf("%d %v", got.status, got.header)
		}
		a.fails("GET", "/v1/node?path=/evil", "", 404, "NoNode")
	})
}

// TestRequire: what a ZooKeeper client must prove before anything else, a caller must prove too.
func TestRequire(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		host := open(t, core.Config{})
		login := func(user, password string) []sdk.Identity {
			if user == "bob" && password == "right" {
				return []sdk.Identity{{Scheme: "sasl", ID: "bob"}}
			}
			return nil
		}
		for _, test := range []struct {
			require        string
			user, password string
			passes         bool
		}{
			{"digest", "", "", false}, {"digest", "ann", "x", true}, {"sasl", "ann", "x", false},
			{"sasl", "bob", "wrong", false}, {"sasl", "bob", "right", true}, {"x509", "bob", "right", false},
		} {
			a := serve(t, host, http.Config{Require: []string{test.require}, Login: login}).as(test.user, test.password)
			for _, address := range []string{"/v1/node?path=/", "/v1/watch?since=-1", "/v1/status", "/v1/members"} {
				got := a.send("GET", address, "")
				if refused := got.status == 401; refused == test.passes {
					t.Errorf("%+v: %s: %d", test, address, got.status)
				}
				if got.status == 401 && !strings.HasPrefix(got.header.Get("WWW-Authenticate"), "Basic ") {
					t.Errorf("%v", got.header)
				}
			}
		}
		a := serve(t, host, http.Config{Login: login})
		if got := a.as("bob", "right").send("GET", "/v1/whoami", ""); !strings.Contains(got.text, `"sasl:bob","digest:bob"`) {
			t.Error(got.text)
		}
		a.with("Authorization", "Bearer x").fails("GET", "/v1/node?path=/", "", 401, "AuthFailed")
	})
}

// TestManyCallers: one address cannot take all sessions, and requests with one login share a session. Renewals pass
// beyond the limit.
func TestManyCallers(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		host := open(t, core.Config{MinTimeout: time.Hour, MaxTimeout: time.Hour}) // no session is closed as idle
		a := serve(t, host, http.Config{})
		for i := range 60 {
			a.as(fmt.Sprint("u", i), "x").ask("GET", "/v1/whoami", "", nil)
			a.as(fmt.Sprint("u", i), "x").ask("GET", "/v1/whoami", "", nil)
		}
		if status, _ := host.Status(t.Context()); status.Sessions != 60 {
			t.Errorf("%d sessions", status.Sessions)
		}
		for i := range 60 { // each takes the place of an idle session, and keeps its own in use
			a.as(fmt.Sprint("observer", i), "x").events("/v1/election/observe?path=/l", "").want("leader", "")
		}
		time.Sleep(time.Second)
		if status, _ := host.Status(t.Context()); status.Sessions != 60 {
			t.Errorf("%d sessions", status.Sessions)
		}
		a.as("one-more", "x").fails("PUT", "/v1/lease?lease=1", "", 404, "NoLease")
		if got := a.as("one-more", "x").send("GET", "/v1/whoami", ""); got.status != nethttp.StatusServiceUnavailable || got.header.Get("Retry-After") == "" {
			t.Errorf("%d %s", got.status, got.text)
		}
		a.as("observer1", "x").ask("GET", "/v1/whoami", "", nil)
	})
}

// TestBehindProxy: a proxy changes the header Host. The console's own requests pass, and those of other sites do not.
func TestBehindProxy(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{Hosts: []string{"grove.example"}})
		for _, test := range []struct {
			origin, site, console string
			status                int
		}{
			{"https://grove.example:8443", "same-origin", "", 200},
			{"https://other.example", "same-origin", "1", 200},
			{"http://grove.example:8080", "", "1", 200},
			{"http://grove.example:8080", "", "", 403},
			{"https://grove.example:8443", "same-site", "1", 403},
			{"http://rebound.example", "", "1", 421},
			{"null", "same-origin", "1", 403},
		} {
			page := a.with("Origin", test.origin).with("Sec-Fetch-Site", test.site).with("Grove-Console", test.console)
			if got := page.send("PUT", "/v1/node", `{"path":"/a","create":true}`); got.status != test.status {
				t.Errorf("%+v: %d %s", test, got.status, got.text)
			}
		}
	})
}

// A refusal names the password as a cause only if the server knows that it is wrong.
func TestRefusalMentionsThePassword(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		host := open(t, core.Config{})
		login := func(user, password string) []sdk.Identity {
			if password != "right" {
				return nil
			}
			return []sdk.Identity{{Scheme: "sasl", ID: user}}
		}
		wrong := func(_, user, password string) bool { return user == "bob" && password != "right" }
		anyone := serve(t, host, http.Config{Login: login, WrongPassword: wrong})
		strict := serve(t, host, http.Config{Login: login, Require: []string{"sasl"}})
		anyone.as("ann", "x").ask("POST", "/v1/node", `{"path":"/mine","acl":[{"perms":"cdrwa","scheme":"auth","id":""}]}`, nil)
		for _, test := range []struct {
			caller     *api
			status     int
			name, want string
		}{
			{anyone, 403, "NoAuth", "/mine: not authorized"},
			{anyone.as("bob", "right"), 403, "NoAuth", "/mine: not authorized"},
			{anyone.as("ann", "y"), 403, "NoAuth", "/mine: not authorized"},
			{anyone.as("bob", "y"), 403, "NoAuth", `/mine: not authorized; the password of "bob" is wrong`},
			{strict, 401, "AuthRequired", "this server requires a login"},
			{strict.as("bob", "y"), 401, "AuthRequired",
				`the user "bob" is unknown, or the password is wrong; this server requires a login`},
		} {
			if got := test.caller.fails("GET", "/v1/node?path=/mine", "", test.status, test.name); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		}
	})
}
