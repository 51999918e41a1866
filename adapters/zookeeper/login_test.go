package zookeeper_test

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// logIn goes through both steps of DIGEST-MD5, with hashes worked out here, and returns the last reply.
func (c *client) logIn(user, password string) sdk.Message {
	c.t.Helper()
	response := c.respondToChallenge(user, password)
	c.xid++
	reply, _ := c.do(c.xid, response)
	return reply
}

// respondToChallenge asks for a challenge, and returns the second step without sending it.
func (c *client) respondToChallenge(user, password string) sdk.Op {
	c.t.Helper()
	challenge := c.must(sdk.OK, sdk.Op{Kind: sdk.OpSASL, Data: []byte{}})
	nonce := regexp.MustCompile(`nonce="([^"]+)"`).FindSubmatch(challenge.Result.Data)
	if nonce == nil || challenge.Zxid != 0 {
		c.t.Fatalf("challenge %q at %d", challenge.Result.Data, challenge.Zxid)
	}
	const realm, uri = "zk-sasl-md5", "zookeeper/zk-sasl-md5"
	hash := func(text string) string { sum := md5.Sum([]byte(text)); return string(sum[:]) }
	hexed := func(text string) string { return hex.EncodeToString([]byte(hash(text))) }
	proof := hexed(hexed(hash(user+":"+realm+":"+password)+":"+string(nonce[1])+":c") + ":" + string(nonce[1]) + ":00000001:c:auth:" +
		hexed("AUTHENTICATE:"+uri))
	return sdk.Op{Kind: sdk.OpSASL, Data: fmt.Appendf(nil,
		`charset=utf-8,username="%s",realm="%s",nonce="%s",nc=00000001,cnonce="c",digest-uri="%s",response=%s,qop=auth`,
		user, realm, nonce[1], uri, proof)}
}

var bob = []sasl.User{{Name: "bob", Password: "secret"}}

func (c *client) who() []sdk.Identity {
	c.t.Helper()
	return c.must(sdk.OK, sdk.Op{Kind: sdk.OpWhoAmI}).Result.Who
}

// TestSASL: who knows the password is who it says, on this connection and for ACLs.
func TestSASL(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		address := serving(t, core.Config{}, zookeeper.Config{Users: bob})
		c := connected(t, address)
		if reply := c.logIn("bob", "secret"); reply.Code != sdk.OK || len(reply.Result.Data) == 0 {
			t.Fatalf("got %+v", reply)
		}
		me := sdk.Identity{Scheme: "sasl", ID: "bob"}
		if who := c.who(); !slices.Contains(who, me) {
			t.Errorf("it is %v", who)
		}
		c.must(sdk.OK, sdk.Op{Kind: sdk.OpCreate, Path: "/mine", ACL: []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "auth"}}}})
		acl := c.must(sdk.OK, sdk.Op{Kind: sdk.OpGetACL, Path: "/mine"}).Result.ACL
		if len(acl) != 1 || acl[0].Identity != me {
			t.Errorf("auth stands for %v", acl)
		}
		other := connected(t, address)
		other.must(sdk.CodeNoAuth, sdk.Op{Kind: sdk.OpGetData, Path: "/mine"})
		if who := other.who(); slices.Contains(who, me) {
			t.Errorf("another connection is %v", who)
		}
	})
}

// TestSASLFails: the answer has the code and a null token, then the connection is closed; the session lives on.
func TestSASLFails(t *testing.T) {
	for what, test := range map[string]struct {
		cfg  zookeeper.Config
		code sdk.Code
	}{
		"a wrong password":    {zookeeper.Config{Users: bob}, sdk.CodeAuthFailed},
		"where it is asked":   {zookeeper.Config{Users: bob, Require: []string{"sasl"}}, -124},
		"where it may not":    {zookeeper.Config{Users: bob, Require: []string{"sasl"}, AllowFailedSASL: true}, -124},
		"and digest would do": {zookeeper.Config{Users: bob, Require: []string{"digest"}, AllowFailedSASL: true}, sdk.CodeAuthFailed},
	} {
		t.Run(what, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				address := serving(t, core.Config{}, test.cfg)
				c := connected(t, address)
				c.must(sdk.OK, sdk.Op{Kind: sdk.OpSASL})
				c.ask(2, sdk.Op{Kind: sdk.OpSASL, Data: []byte("username=bob")})
				h, body := c.answer()
				if h != (wire.ReplyHeader{Xid: 2, Code: test.code}) || string(body) != "\xff\xff\xff\xff" {
					t.Errorf("got %+v, %x", h, body)
				}
				c.expectClosed()
				if again := resumed(t, address, &c.session, 0); again.session.SessionID != c.session.SessionID {
					t.Error("the session is gone")
				}
			})
		})
	}
}

// TestSASLMayFail: a client that failed goes on as nobody.
func TestSASLMayFail(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c := connected(t, serving(t, core.Config{}, zookeeper.Config{Users: bob, AllowFailedSASL: true}))
		if reply := c.logIn("bob", "wrong"); reply.Code != sdk.OK || reply.Result.Data != nil {
			t.Errorf("got %+v", reply)
		}
		if who := c.who(); len(who) != 1 {
			t.Errorf("it is %v", who)
		}
	})
}

// TestRequire: before one of the schemes is proved nothing is done.
func TestRequire(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		address := serving(t, core.Config{}, zookeeper.Config{Users: bob, Require: []string{"sasl", "digest"}})
		for what, op := range map[string]sdk.Op{
			"a read": {Kind: sdk.OpExists, Path: "/"}, "a write": {Kind: sdk.OpCreate, Path: "/a", ACL: sdk.OpenACL()}, "a ping": {Kind: sdk.OpPing},
			"the address is no proof": {Kind: sdk.OpWhoAmI},
		} {
			c := connected(t, address)
			c.must(sdk.OK, sdk.Op{Kind: sdk.OpAuth, Scheme: "ip", Data: []byte("x")})
			c.ask(7, op)
			if h, body := c.answer(); h.Code != -124 || len(body) != 0 {
				t.Errorf("%s: got %+v, %x", what, h, body)
			}
			c.expectClosed()
		}
		c := connected(t, address)
		c.must(sdk.OK, sdk.Op{Kind: sdk.OpAuth, Scheme: "digest", Data: []byte("u:p")})
		c.must(sdk.CodeNoNode, sdk.Op{Kind: sdk.OpExists, Path: "/a"})
		c = connected(t, address)
		c.logIn("bob", "secret")
		c.must(sdk.CodeNoNode, sdk.Op{Kind: sdk.OpExists, Path: "/a"})
	})
}

// The frontend refuses these requests itself, and the audit log still has them.
func TestRequestsWithoutALoginAreAudited(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		audited := make(chan *core.Audited, 2)
		address := serving(t, core.Config{Audit: func(a *core.Audited) { audited <- a }}, zookeeper.Config{Require: []string{"digest"}})
		backup := core.BackupRequest{Do: "begin"}.Reshape()
		for _, op := range []sdk.Op{{Kind: sdk.OpExists, Path: "/"}, {Kind: sdk.OpDelete, Path: "/a"}, {Kind: sdk.OpReconfig, Members: &backup}} {
			c := connected(t, address)
			c.ask(7, op)
			c.answer()
		}
		if len(audited) != 2 {
			t.Fatalf("%d lines, want one for the delete and one for the backup", len(audited))
		}
		if deleted, backedUp := <-audited, <-audited; deleted.Op.Path != "/a" || backedUp.Operation != "backup" ||
			deleted.Reply.Code != sdk.CodeAuthRequired || backedUp.Reply.Code != sdk.CodeAuthRequired {
			t.Errorf("audited %+v and %+v", deleted, backedUp)
		}
	})
}

// TestNothingBehindAFailedLogin: what came in the same breath is not done.
func TestNothingBehindAFailedLogin(t *testing.T) {
	auth, _ := wire.AppendRequest(nil, 1, &sdk.Op{Kind: sdk.OpAuth, Scheme: "nonesuch"})
	sasl, _ := wire.AppendRequest(nil, 1, &sdk.Op{Kind: sdk.OpSASL, Data: []byte("x")})
	for what, login := range map[string]struct {
		frame []byte
		code  sdk.Code
	}{
		"auth": {auth, sdk.CodeAuthFailed}, "half-an-auth": {framed(1, sdk.OpAuth, []byte{0, 0}), sdk.CodeMarshallingError},
		"sasl": {sasl, sdk.CodeAuthFailed}, "half-a-sasl": {framed(1, sdk.OpSASL, []byte{0, 0}), sdk.CodeMarshallingError},
	} {
		t.Run(what, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				address := serving(t, core.Config{}, zookeeper.Config{})
				c := connected(t, address)
				frames, _ := wire.AppendRequest(nil, 0, &sdk.Op{Kind: sdk.OpCreate, Path: "/before-" + what, ACL: sdk.OpenACL()})
				frames, _ = wire.AppendRequest(append(frames, login.frame...), 2, &sdk.Op{Kind: sdk.OpCreate, Path: "/behind-" + what, ACL: sdk.OpenACL()})
				c.write(frames)
				c.expectAnswer(0, sdk.OK)
				c.expectAnswer(1, login.code)
				c.expectClosed()
				other := connected(t, address)
				other.must(sdk.OK, sdk.Op{Kind: sdk.OpSync, Path: "/"})
				other.must(sdk.OK, sdk.Op{Kind: sdk.OpExists, Path: "/before-" + what})
				other.must(sdk.CodeNoNode, sdk.Op{Kind: sdk.OpExists, Path: "/behind-" + what})
			})
		})
	}
}

// TestSuper: a credential that is configured opens everything, whoever else is kept out.
func TestSuper(t *testing.T) {
	for what, logIn := range map[string]func(c *client){
		"digest": func(c *client) {
			c.must(sdk.OK, sdk.Op{Kind: sdk.OpAuth, Scheme: "digest", Data: []byte("super:super")})
		},
		"sasl": func(c *client) { c.logIn("bob", "secret") },
	} {
		t.Run(what, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				const hash = "super:gG7s8t3oDEtIqF6DM9LlI/R+9Ss=" // of super:super
				address := serving(t, core.Config{Super: []sdk.Identity{{Scheme: "digest", ID: hash}, {Scheme: "sasl", ID: "bob"}}}, zookeeper.Config{Users: bob})
				owner := connected(t, address)
				owner.must(sdk.OK, sdk.Op{Kind: sdk.OpCreate, Path: "/closed", ACL: []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Identity{Scheme: "ip", ID: "10.0.0.1"}}}})
				owner.must(sdk.CodeNoAuth, sdk.Op{Kind: sdk.OpSetData, Path: "/closed", Version: sdk.AnyVersion})
				c := connected(t, address)
				logIn(c)
				c.must(sdk.OK, sdk.Op{Kind: sdk.OpSetData, Path: "/closed", Version: sdk.AnyVersion})
				c.must(sdk.OK, sdk.Op{Kind: sdk.OpGetACL, Path: "/closed"})
			})
		})
	}
}

// refusingGuard refuses every login of bob.
type refusingGuard struct{}

func (refusingGuard) Admit(_ context.Context, attempt sdk.LoginAttempt, _ error) error {
	if attempt.User == "bob" {
		return sdk.ErrTooManyLogins
	}
	return nil
}

func (g refusingGuard) AdmitPassword(ctx context.Context, attempt sdk.LoginAttempt) error {
	return g.Admit(ctx, attempt, nil)
}

// A client whose login the guard refuses cannot tell a right password from a wrong one, and keeps its session.
func TestRefusedLoginGetsNoAnswer(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		address := serving(t, core.Config{}, zookeeper.Config{Users: bob, Logins: refusingGuard{}})
		for _, password := range []string{"secret", "wrong"} {
			c := connected(t, address)
			c.ask(2, c.respondToChallenge("bob", password))
			c.expectClosed()

			c = resumed(t, address, &c.session, 0)
			c.must(sdk.OK, sdk.Op{Kind: sdk.OpAuth, Scheme: "digest", Data: []byte("ann:" + password)})
			c.ask(wire.XidAuth, sdk.Op{Kind: sdk.OpAuth, Scheme: "digest", Data: []byte("bob:" + password)})
			c.expectClosed()
		}
	})
}

// tellingGuard admits every login, and passes on those that the frontend has checked.
type tellingGuard struct {
	sdk.LoginGuard
	attempts chan sdk.LoginAttempt
}

func (g tellingGuard) Admit(_ context.Context, attempt sdk.LoginAttempt, _ error) error {
	g.attempts <- attempt
	return nil
}

// The guard learns which logins it must not refuse, and which belong to a session that is in use.
func TestWhatTheGuardLearns(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		for _, optional := range []bool{false, true} {
			guard := tellingGuard{attempts: make(chan sdk.LoginAttempt, 1)}
			address := serving(t, core.Config{}, zookeeper.Config{Users: bob, AllowFailedSASL: optional, Logins: guard})
			expect := func(c *client, resumed bool) {
				t.Helper()
				c.logIn("bob", "secret")
				if got := <-guard.attempts; got.User != "bob" || got.Optional != optional || got.Resumed != resumed {
					t.Errorf("got %+v, want Optional %v and Resumed %v", got, optional, resumed)
				}
			}
			first := connected(t, address)
			expect(first, false)
			created, _ := first.do(9, sdk.Op{Kind: sdk.OpCreate, Path: "/lock", ACL: sdk.OpenACL()})
			expect(resumed(t, address, &first.session, 0), false)
			expect(resumed(t, address, &first.session, created.Zxid), true)
		}
	})
}

// gateless is a host that ignores sdk.Login.Require.
type gateless struct{ sdk.Host }

func (h gateless) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	login.Require = sdk.Requirement{}
	return h.Host.Open(ctx, login)
}

// Only the frontend's Config names the schemes. They hold with the core's gate, and with a host that has none.
func TestWhichLoginMeetsWhichScheme(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node, _ := open(t, core.Config{FileUser: func(user, _ string) []sdk.Identity { return []sdk.Identity{{Scheme: "sasl", ID: user}} }})
		password, _ := access.HashPassword("ann", "secret", false)
		by := sdk.Operator{Identities: []sdk.Identity{sdk.Super, access.KeysFrontend("/etcd")}}
		for name, root := range map[string]sdk.KeyRoot{"ann": "", "etcd/ann": "/etcd"} {
			if _, err := node.Access(t.Context(), by, access.Request{Do: access.AddAccount, Keys: root, Name: name, Password: password}); err != nil {
				t.Fatal(err)
			}
		}
		auth := func(scheme, secret string) func(*client) {
			return func(c *client) { c.must(sdk.OK, sdk.Op{Kind: sdk.OpAuth, Scheme: scheme, Data: []byte(secret)}) }
		}
		logins := map[string]struct {
			logIn func(*client)
			meets []string
		}{
			"none":                {func(*client) {}, nil},
			"an invented name":    {auth("digest", "eve:any"), []string{"digest"}},
			"a wrong password":    {auth("digest", "ann:guess"), []string{"digest"}},
			"an account":          {auth("account", "ann:secret"), []string{"digest", "sasl"}},
			"an account's digest": {auth("digest", "ann:secret"), []string{"digest", "sasl"}},
			"a user of a file":    {auth("account", "fred:any"), []string{"digest", "sasl"}},
			"a user of keys":      {auth("account", "etcd/ann:secret"), []string{"digest"}},
			"SASL":                {func(c *client) { c.logIn("bob", "secret") }, []string{"sasl"}},
		}
		for _, host := range []sdk.Host{node, gateless{node}} {
			for _, scheme := range zookeeper.Schemes() {
				address, stop := serve(t, host, zookeeper.Config{Users: bob, Require: []string{scheme}})
				for name, login := range logins {
					c, want := connected(t, address), sdk.CodeAuthRequired
					if slices.Contains(login.meets, scheme) {
						want = sdk.OK
					}
					login.logIn(c)
					c.ask(7, sdk.Op{Kind: sdk.OpExists, Path: "/"})
					if h, _ := c.answer(); h.Code != want {
						t.Errorf("%T requires %s, and %s gets %v", host, scheme, name, h.Code)
					}
				}
				stop()
			}
		}
	})
}

// interlude is a guard that does something after a login was checked, and before the session has its identity.
type interlude func()

func (i interlude) Admit(context.Context, sdk.LoginAttempt, error) error { i(); return nil }

func (interlude) AdmitPassword(context.Context, sdk.LoginAttempt) error { return nil }

var saslBob = []sdk.Identity{{Scheme: "sasl", ID: "bob"}}

func TestReloadDuringALoginBySASL(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node, _ := open(t, core.Config{})
		var server *zookeeper.Server
		listener := simtest.Listen(t)
		server = zookeeper.New(zookeeper.Config{Listener: listener, Users: bob, Logins: interlude(func() {
			server.SetUsers([]sasl.User{{Name: "bob", Password: "new"}}, nil)
			node.Revoke(saslBob)
		})})
		ctx, stop := context.WithCancel(t.Context())
		served := make(chan error)
		go func() { served <- server.Serve(ctx, node) }()
		defer func() { stop(); <-served }()

		late := connected(t, listener.Addr().String())
		late.logIn("bob", "secret")
		late.expectClosed()
		c := connected(t, listener.Addr().String())
		c.logIn("bob", "new")
		c.create("/bob", sdk.ModePersistent)
	})
}

func TestReloadDuringALoginWithAPassword(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		var removed, reloads atomic.Bool
		var node *core.Node
		node, _ = open(t, core.Config{
			FileUser: func(string, string) []sdk.Identity {
				if removed.Load() {
					return nil
				}
				return saslBob
			},
			Logins: interlude(func() {
				if reloads.Load() {
					removed.Store(true)
					node.Revoke(saslBob)
				}
			}),
		})
		address, _ := serve(t, node, zookeeper.Config{})
		login := sdk.Op{Kind: sdk.OpAuth, Scheme: sdk.SchemeAccount, Data: []byte("bob:secret")}
		early := connected(t, address)
		early.must(sdk.OK, login)
		reloads.Store(true)
		connected(t, address).must(sdk.CodeAuthFailed, login)
		early.expectClosed()
	})
}
