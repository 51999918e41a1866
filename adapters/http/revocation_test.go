package http_test

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	nethttp "net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// usersFile has the user bob until a reload removes him.
type usersFile struct{ removed atomic.Bool }

var bobOfFile = []sdk.Identity{{Scheme: "sasl", ID: "bob"}}

func (f *usersFile) login(user, password string) []sdk.Identity {
	if user == "bob" && password == "file" && !f.removed.Load() {
		return bobOfFile
	}
	return nil
}

func (f *usersFile) removeBob(node *core.Node) {
	f.removed.Store(true)
	node.Revoke(bobOfFile)
}

// provider takes every token for that of dex:bob, until a reload gives the user another name, or none.
type provider struct {
	expires time.Time
	renamed atomic.Pointer[string]
}

func (p *provider) verify(context.Context, string) (core.ProviderUser, error) {
	name := *cmp.Or(p.renamed.Load(), new("dex:bob"))
	if name == "" {
		return core.ProviderUser{}, errors.New("no provider has this issuer")
	}
	return core.ProviderUser{Name: name, Expires: p.expires}, nil
}

func (p *provider) reload(node *core.Node, name string) {
	p.renamed.Store(&name)
	node.Revoke([]sdk.Identity{{Scheme: "sasl", ID: "dex:bob"}})
}

func (a *api) newLease() string {
	var granted struct{ Lease string }
	a.ask("POST", "/v1/lease", `{"ttl":600000}`, &granted)
	return granted.Lease
}

// waitBehind lets a caller wait for the lock /job, which another holds. The answer comes on the channel.
func (a *api) waitBehind(holder *api) (answers <-chan answer, holdersLease string) {
	holdersLease = holder.newLease()
	holder.ask("POST", "/v1/lock", fmt.Sprintf(`{"path":"/job","lease":%q}`, holdersLease), nil)
	got, body := make(chan answer, 1), fmt.Sprintf(`{"path":"/job","lease":%q,"wait":300000}`, a.newLease())
	go func() { got <- a.send("POST", "/v1/lock", body) }()
	await(a.t, func() bool { return strings.Contains(holder.send("GET", "/v1/lock?path=/job", "").text, `"waiting":1`) })
	synctest.Wait()
	return got, holdersLease
}

// wantRevoked fails the test unless the stream ends now, and says that the login has ended.
func (s *stream) wantRevoked() {
	s.t.Helper()
	if e := s.next(); e.name != "unavailable" || !strings.Contains(e.data, `"AuthFailed"`) || s.lines.Scan() {
		s.t.Errorf("the last event is %+v, and then comes %q", e, s.lines.Text())
	}
}

// TestRevocation: however a login ends, its watch, its observer and its request for a lock end within a second.
func TestRevocation(t *testing.T) {
	type setting struct {
		a        *api
		node     *core.Node
		file     *usersFile
		provider *provider
	}
	for name, logIn := range map[string]func(setting) (bob *api, end func()){
		"replaced password": func(s setting) (*api, func()) {
			s.a.admin().ask("POST", "/v1/users", `{"name":"bob","password":"old"}`, nil)
			return s.a.as("bob", "old"), func() { s.a.admin().ask("PATCH", "/v1/users?name=bob", `{"password":"new"}`, nil) }
		},
		"removed account": func(s setting) (*api, func()) {
			return s.a.admin().addUser("bob"), func() { s.a.admin().ask("DELETE", "/v1/users?name=bob", "", nil) }
		},
		"revoked token": func(s setting) (*api, func()) {
			token := s.a.admin().addUser("bob", "admin").makeToken(`{}`)
			return s.a.bearing(token.Secret), func() { s.a.admin().ask("DELETE", "/v1/tokens?id="+token.ID, "", nil) }
		},
		"expired token": func(s setting) (*api, func()) {
			token := s.a.admin().addUser("bob", "admin").makeToken(`{"ttl":5000}`)
			return s.a.bearing(token.Secret), func() { <-time.After(time.Until(time.UnixMilli(token.Expires))) }
		},
		"reload": func(s setting) (*api, func()) { return s.a.as("bob", "file"), func() { s.file.removeBob(s.node) } },
		"removed provider": func(s setting) (*api, func()) {
			return s.a.bearing("head.claims.signature"), func() { s.provider.reload(s.node, "") }
		},
		"changed provider": func(s setting) (*api, func()) {
			return s.a.bearing("head.claims.signature"), func() { s.provider.reload(s.node, "dex:robert") }
		},
		"account hides the file": func(s setting) (*api, func()) {
			return s.a.as("bob", "file"), func() { s.a.admin().addUser("bob") }
		},
	} {
		t.Run(name, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				file, dex := &usersFile{}, &provider{expires: time.Now().Add(time.Hour)}
				node := open(t, core.Config{HasFileUser: func(user string) bool { return user == "bob" }, VerifyToken: dex.verify})
				a := serve(t, node, http.Config{Login: file.login, Require: []string{"digest"}})
				a.client.Timeout = 30 * time.Second
				bob, end := logIn(setting{a, node, file, dex})
				waiter, _ := bob.waitBehind(a.admin())
				watch, observer := bob.watch("pattern=/secret", ""), bob.events("/v1/election/observe?path=/leader", "")
				watch.want("ready", "")
				observer.want("leader", "")
				end()
				ended := time.Now()
				watch.wantRevoked()
				observer.wantRevoked()
				if got := <-waiter; got.status != 401 {
					t.Errorf("the request for the lock gets %+v", got)
				}
				if late := time.Since(ended); late > time.Second {
					t.Errorf("the requests have ended after %v", late)
				}
			})
		})
	}
}

// reloadingHost lets a reload happen after a request has logged in, just before the host opens something for it.
type reloadingHost struct {
	*core.Node
	before string
	reload func()
}

func (h reloadingHost) reach(step string) {
	if step == h.before {
		h.reload()
	}
}

func (h reloadingHost) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	h.reach("session")
	return h.Node.Open(ctx, login)
}

func (h reloadingHost) FollowAs(ctx context.Context, who []sdk.Identity, want sdk.Following) (sdk.Feed, error) {
	h.reach("feed")
	return h.Node.FollowAs(ctx, who, want)
}

func (h reloadingHost) SnapshotAs(ctx context.Context, who []sdk.Identity, path string) (sdk.Snapshot, error) {
	h.reach("snapshot")
	return h.Node.SnapshotAs(ctx, who, path)
}

func TestReloadDuringLogin(t *testing.T) {
	for before, address := range map[string]string{"session": "/v1/node?path=/", "feed": "/v1/watch", "snapshot": "/v1/snapshot?path=/"} {
		simtest.Run(t, func(t *testing.T) {
			node, file := open(t, core.Config{}), &usersFile{}
			host := reloadingHost{node, before, sync.OnceFunc(func() { file.removeBob(node) })}
			bob := serve(t, host, http.Config{Login: file.login}).as("bob", "file")
			bob.client.Timeout = 10 * time.Second
			bob.fails("GET", address, "", 401, "AuthFailed")
		})
	}
}

// TestChangedRights: the host ends the session of a user who gains or loses the role admin. Its requests go on.
func TestChangedRights(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		bob := a.admin().addUser("bob")
		waiter, lease := bob.waitBehind(a)
		watch := bob.watch("pattern=/news", "")
		watch.want("ready", "")
		for range 3 {
			a.admin().ask("PATCH", "/v1/users?name=bob", `{"roles":["admin"]}`, nil)
			bob.says("GET", "/v1/whoami", "", `"super":true`)
			watch.want("gap", "") // an administrator also reads private nodes
			synctest.Wait()
			a.admin().ask("PATCH", "/v1/users?name=bob", `{"remove_roles":["admin"]}`, nil)
			bob.fails("DELETE", "/v1/sessions?id=0x1", "", 403, "NoAuth")
			watch.want("gap", "")
			synctest.Wait()
		}
		bob.ask("POST", "/v1/node", `{"path":"/news"}`, nil)
		watch.want("change", "created /news")
		a.ask("DELETE", "/v1/lease?lease="+lease, "", nil)
		if got := <-waiter; got.status != 200 {
			t.Errorf("the request for the lock gets %+v", got)
		}
	})
}

// TestReloadKeepsOtherLogins: a watch goes on after a reload that concerns its user, but leaves the password as it is.
func TestReloadKeepsOtherLogins(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node := open(t, core.Config{})
		bob := serve(t, node, http.Config{Login: new(usersFile).login}).as("bob", "file")
		watch := bob.watch("", "")
		watch.want("ready", "")
		node.Revoke(bobOfFile)
		bob.ask("POST", "/v1/node", `{"path":"/news"}`, nil)
		watch.want("change", "created /news")
	})
}

// TestLinkedCertificate: a certificate logs in to the account that it is linked to, for as long as the link lasts.
func TestLinkedCertificate(t *testing.T) {
	for _, require := range [][]string{nil, {"sasl"}} {
		simtest.Run(t, func(t *testing.T) {
			server, servers := selfSigned(t, "server")
			certificate, clients := selfSigned(t, "ann")
			node := open(t, core.Config{})
			admin := serve(t, node, http.Config{}).admin()
			ann := serve(t, node, http.Config{
				TLS:     &tls.Config{Certificates: []tls.Certificate{server}, ClientCAs: clients, ClientAuth: tls.VerifyClientCertIfGiven},
				Require: require, Subject: func([]byte) string { return "CN=ann" },
			})
			ann.url = strings.Replace(ann.url, "http:", "https:", 1)
			ann.client.Transport.(*nethttp.Transport).TLSClientConfig = &tls.Config{RootCAs: servers, Certificates: []tls.Certificate{certificate}}
			ann.client.Timeout = 30 * time.Second
			if got := ann.send("GET", "/v1/whoami", ""); (got.status == 401) != (require != nil) || strings.Contains(got.text, "account") {
				t.Errorf("before the link: %+v", got)
			}
			admin.ask("POST", "/v1/spaces", `{"name":"shop","path":"/shop"}`, nil)
			const link = `[{"scheme":"x509","id":"CN=ann"}]`
			admin.ask("POST", "/v1/users", `{"name":"ann","roles":["shop.owner"],"identities":`+link+`}`, nil)
			ann.says("GET", "/v1/whoami", "", `"sasl:ann"`, `"owns":["shop"]`)
			watch := ann.watch("", "")
			watch.want("ready", "")
			ann.ask("POST", "/v1/node", `{"path":"/shop/cart"}`, nil)
			watch.want("change", "created /shop/cart")
			admin.ask("PATCH", "/v1/users?name=ann", `{"remove_identities":`+link+`}`, nil)
			watch.wantRevoked()
			if got := ann.send("GET", "/v1/node?path=/shop/cart", ""); got.status != 401 && got.status != 403 {
				t.Errorf("after the link: %+v", got)
			}
		})
	}
}

// TestAddedFileUser: a password proves its user as soon as the file has it, although it has opened a session before.
func TestAddedFileUser(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		file := &usersFile{}
		bob := serve(t, open(t, core.Config{}), http.Config{Login: file.login}).as("bob", "file")
		for _, added := range []bool{false, true} {
			file.removed.Store(!added)
			got := bob.send("GET", "/v1/whoami", "")
			if got.status != 200 || strings.Contains(got.text, "sasl:bob") != added || strings.Contains(got.text, sdk.SchemeCredential) {
				t.Errorf("added %v: %+v", added, got)
			}
		}
	})
}

// TestHarmlessReloadDuringLogin: a request succeeds if a reload that overtakes its login leaves the password as it is.
func TestHarmlessReloadDuringLogin(t *testing.T) {
	for _, before := range []string{"session", "feed", "snapshot"} {
		simtest.Run(t, func(t *testing.T) {
			node := open(t, core.Config{})
			host := reloadingHost{node, before, sync.OnceFunc(func() { node.Revoke(bobOfFile) })}
			bob := serve(t, host, http.Config{Login: new(usersFile).login}).as("bob", "file")
			bob.ask("GET", "/v1/snapshot?path=/", "", nil)
			bob.watch("", "").want("ready", "")
		})
	}
}

// plainHost lacks Node.CheckLogin, as the host of a plugin does.
type plainHost struct{ sdk.Host }

// TestRemovedFileUserBehindPlainHost: a reload ends a login that is under way, and also a watch that is open.
func TestRemovedFileUserBehindPlainHost(t *testing.T) {
	for before, address := range map[string]string{"session": "/v1/node?path=/", "feed": "/v1/watch", "snapshot": "/v1/snapshot?path=/", "event": ""} {
		t.Run(before, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				node, file := open(t, core.Config{}), &usersFile{}
				host := reloadingHost{node, before, sync.OnceFunc(func() { file.removeBob(node) })}
				bob := serve(t, plainHost{host}, http.Config{Login: file.login}).as("bob", "file")
				bob.client.Timeout = 10 * time.Second
				if address != "" {
					bob.fails("GET", address, "", 401, "AuthFailed")
					return
				}
				watch := bob.watch("", "")
				watch.want("ready", "")
				host.reload()
				watch.wantRevoked()
			})
		})
	}
}
