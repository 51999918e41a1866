package core

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// mustAccess carries out a request as a user of auth.super.
func mustAccess(t testing.TB, n *Node, request access.Request) access.Reply {
	t.Helper()
	reply, err := n.Access(t.Context(), sdk.Operator{Identities: []sdk.Identity{sdk.Super}}, request)
	if err != nil {
		t.Fatalf("%s %s: %v", request.Do, request.Name, err)
	}
	return reply
}

func hashed(t testing.TB, user, password string) *access.Password {
	t.Helper()
	hash, err := access.HashPassword(user, password, true)
	if err != nil {
		t.Fatal(err)
	}
	return hash
}

func grantOn(path string, perms sdk.Perm) []access.Grant {
	return []access.Grant{{Path: path, Perms: access.Perms(perms)}}
}

// newTokenOf gives an account a token. The request has its settings.
func newTokenOf(t testing.TB, n *Node, account string, request access.Request) (token, id string) {
	t.Helper()
	request.Do, request.Name = access.AddToken, account
	token, request.TokenHash = access.NewToken()
	return token, mustAccess(t, n, request).Tokens[0].ID
}

func accountLogin(secret string) sdk.Op {
	return sdk.Op{Kind: sdk.OpAuth, Scheme: sdk.SchemeAccount, Data: []byte(secret)}
}

// loggedInWith opens a session, and logs in with USER:PASSWORD or a token.
func loggedInWith(t *testing.T, n *Node, secret string) *client {
	t.Helper()
	c := openClient(t, n, sdk.Login{})
	c.must(accountLogin(secret))
	return c
}

// manage sends a request through the session, and returns the server's reply.
func (c *client) manage(request access.Request) (reply access.Reply) {
	c.t.Helper()
	if err := json.Unmarshal(c.must(sdk.Op{Kind: sdk.OpReconfig, Members: new(request.Reshape())}).Result.Data, &reply); err != nil {
		c.t.Fatal(err)
	}
	return reply
}

// isRefused checks that an operation fails for want of a right, and that the reason has a text.
func (c *client) isRefused(op sdk.Op, reason string) {
	c.t.Helper()
	if m := c.ask(op); m.Code != sdk.CodeNoAuth || m.Result.Refusal == nil || !strings.Contains(m.Result.Refusal.Reason, reason) {
		c.t.Errorf("%v %s: got %v, %v; want a refusal with %q", op.Kind, op.Path, m.Code, m.Result.Refusal, reason)
	}
}

// isRevokedWithin checks that the connection ends in time, because of its login.
func (c *client) isRevokedWithin(limit time.Duration) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	if count, err := c.Next(ctx, make([]sdk.Message, 1)); !errors.Is(err, sdk.ErrRevoked) || !errors.Is(err, sdk.ErrSessionClosed) {
		c.t.Fatalf("got %d messages and %v, want the end of the login", count, err)
	}
}

func ephemeralAt(path string) sdk.Op {
	return sdk.Op{Kind: sdk.OpCreate, Path: path, Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()}
}

// withTeam adds the space /team, its owner ann with the password "first", and ben, who may read /team/app.
func withTeam(t *testing.T, n *Node) (bensToken string) {
	t.Helper()
	await(t, "the feature level", func() bool { return n.Level() == FeatureLevel })
	mustAccess(t, n, access.Request{Do: access.AddSpace, Name: "team", Path: "/team"})
	mustAccess(t, n, access.Request{Do: access.AddRole, Name: "team.reader", Grants: grantOn("/team/app", sdk.PermRead)})
	mustAccess(t, n, access.Request{Do: access.AddAccount, Name: "ann", Password: hashed(t, "ann", "first"), Roles: []string{"team.owner"}})
	mustAccess(t, n, access.Request{Do: access.AddAccount, Name: "ben", Roles: []string{"team.reader"}})
	bensToken, _ = newTokenOf(t, n, "ben", access.Request{})
	return bensToken
}

func TestRoleAndACLMustBothAllowInASpace(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		token := withTeam(t, n)
		ann, ben, stranger := loggedInWith(t, n, "ann:first"), loggedInWith(t, n, token), openClient(t, n, sdk.Login{})
		ann.must(create("/team/app", "open"))
		ann.must(sdk.Op{Kind: sdk.OpCreate, Path: "/team/app/key", ACL: []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "auth"}}}})

		ben.must(get("/team/app"))
		ben.must(sdk.Op{Kind: sdk.OpExists, Path: "/team"}) // it leads to his subtree
		ben.isRefused(get("/team"), "no role of ben grants read on /team")
		ben.isRefused(set("/team/app", ""), "no role of ben grants write on /team/app")
		ben.isRefused(get("/team/app/key"), "the role team.reader grants r on /team/app, but the ACL of /team/app/key does not grant read")
		if told := ben.must(get("/team/app" + sdk.RefusalPath)).Result.Data; !bytes.Contains(told, []byte("the ACL of /team/app/key")) {
			t.Errorf("a client with a chroot reads the refusal %s", told)
		}
		for _, path := range []string{"/team/app", "/team/missing"} { // both look alike
			stranger.isRefused(get(path), "needs a role")
			stranger.isRefused(create(path+"/child", ""), "needs a role")
		}
		stranger.must(create("/outside", ""))
		ben.must(set("/outside", "only the ACL decides"))

		// The owner cannot read a node that its ACL closes, but can open it again.
		ann.must(sdk.Op{Kind: sdk.OpSetACL, Path: "/team/app", Version: -1, ACL: []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "sasl", ID: "ben"}}}})
		ann.isRefused(get("/team/app"), "but the ACL")
		ann.must(sdk.Op{Kind: sdk.OpSetACL, Path: "/team/app", Version: -1, ACL: sdk.OpenACL()})

		for question, want := range map[[3]string]access.Decision{
			{"ben", "read", "/team/app"}:         {Allowed: true, Because: "the role team.reader grants r on /team/app, and the ACL of /team/app has world:anyone:cdrwa"},
			{"ben", "create", "/team/app/new"}:   {Because: "no role of ben grants create on /team/app/new"},
			{"ann", "read", "/team/app/key"}:     {Allowed: true, Because: "the role team.owner grants cdrwa on /team, and the ACL of /team/app/key has sasl:ann:cdrwa"},
			{"world:anyone", "delete", "/other"}: {Allowed: true, Because: "the ACL of / has world:anyone:cdrwa"},
			{"ann", "backup", ""}:                {Because: "no role of the user has the right backup"},
		} {
			if got := mustAccess(t, n, access.Request{Do: access.Can, Name: question[0], Operation: question[1], Path: question[2]}).Decision; *got != want {
				t.Errorf("%v: got %+v, want %+v", question, *got, want)
			}
		}
	})
}

func TestReplacedPasswordEndsConnectionsOnEveryMember(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		withTeam(t, c.nodes[0])
		var clients []*client
		for i, n := range c.nodes {
			clients = append(clients, loggedInWith(t, n, "ann:first"))
			clients[i].must(ephemeralAt(fmt.Sprint("/team/lock", i)))
		}
		who, _ := c.nodes[2].LogIn(within(t), sdk.Credentials{User: "ann", Secret: "first"})
		feed, err := c.nodes[2].FollowAs(within(t), who, sdk.Following{From: c.nodes[2].store.Zxid()})
		if err != nil {
			t.Fatal(err)
		}

		// For a minute both passwords work.
		mustAccess(t, c.nodes[0], access.Request{Do: access.ChangeAccount, Name: "ann", Password: hashed(t, "ann", "second"), KeepOld: 60_000})
		moved := loggedInWith(t, c.nodes[1], "ann:second")
		time.Sleep(time.Minute - time.Second)
		loggedInWith(t, c.nodes[1], "ann:first").must(get("/team"))
		time.Sleep(time.Second)
		for _, old := range clients {
			old.isRevokedWithin(time.Second)
		}
		if _, err := feed.Next(within(t), make([]sdk.Transaction, 8)); !errors.Is(err, sdk.ErrRevoked) {
			t.Errorf("the feed goes on: %v", err)
		}
		if _, err := c.nodes[2].Open(within(t), sdk.Login{Identities: who}); !errors.Is(err, sdk.ErrRevoked) {
			t.Errorf("a login from before opens a session: %v", err)
		}

		// The session keeps its lock, and needs the new password.
		info := clients[2].Info()
		back := openClient(t, c.nodes[2], sdk.Login{SessionID: info.ID, Password: info.Password[:]})
		if code := back.ask(accountLogin("ann:first")).Code; code != sdk.CodeAuthFailed {
			t.Errorf("the old password: %v", code)
		}
		back.must(sdk.Op{Kind: sdk.OpAuth, Scheme: "digest", Data: []byte("ann:first")}) // as in ZooKeeper
		back.isRefused(get("/team"), "needs a role")
		back.must(sdk.Op{Kind: sdk.OpAuth, Scheme: "digest", Data: []byte("ann:second")})
		back.must(get("/team/lock2"))

		// A user who changes her own password gets the reply, and then has to log in again.
		if reply := moved.manage(access.Request{Do: access.ChangeAccount, Password: hashed(t, "ann", "third")}); reply.Error != "" {
			t.Fatal(reply.Error)
		}
		moved.isRevokedWithin(0)
		c.agree()
	})
}

func TestRemovedAccountLosesItsLocks(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		withTeam(t, c.nodes[0])
		connected, away := loggedInWith(t, c.nodes[1], "ann:first"), loggedInWith(t, c.nodes[2], "ann:first")
		connected.must(ephemeralAt("/team/one"))
		away.must(ephemeralAt("/team/two"))
		_ = away.Close()
		mustAccess(t, c.nodes[0], access.Request{Do: access.RemoveAccount, Name: "ann"})
		connected.isRevokedWithin(time.Second)
		time.Sleep(time.Second)
		if left := mustAccess(t, c.nodes[0], access.Request{Do: access.ListSpaces}).Spaces[0].Nodes; left != 1 {
			t.Errorf("the space has %d nodes, want only its root", left)
		}
	})
}

func TestWatchAndFeedLoseARoleAtOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		token := withTeam(t, n)
		ann, ben := loggedInWith(t, n, "ann:first"), loggedInWith(t, n, token)
		ben.must(sdk.Op{Kind: sdk.OpAddWatch, Path: "/", Type: sdk.WatchRecursive})
		who, _ := n.LogIn(within(t), sdk.Credentials{Secret: token})
		feed, _ := n.FollowAs(within(t), who, sdk.Following{From: n.store.Zxid()})
		rights, _ := n.AwaitRights(within(t), who, 0)
		next := func() (paths []string) {
			got := make([]sdk.Transaction, 8)
			count, _ := feed.Next(within(t), got)
			for _, transaction := range got[:count] {
				for _, change := range transaction.Changes {
					paths = append(paths, fmt.Sprint(change.Path, " ", change.Private))
				}
			}
			return paths
		}
		ann.must(create("/team/app", "seen"))
		ann.must(create("/team/other", "hidden"))
		if got := next(); !slices.Equal(got, []string{"/team/app true"}) || rights.At("/team/app/x") != sdk.PermRead || rights.At("/team/other") != 0 {
			t.Errorf("with the role: the feed has %v, and the rights are %v", got, rights)
		}

		ben.must(sdk.Op{Kind: sdk.OpPing})
		if len(ben.events) != 1 || ben.events[0].Path != "/team/app" {
			t.Errorf("with the role, the watch has told %+v", ben.events)
		}

		if reply := ann.manage(access.Request{Do: access.ChangeAccount, Name: "ben", RemoveRoles: []string{"team.reader"}}); reply.Error != "" {
			t.Fatal(reply.Error)
		}
		ben.isRevokedWithin(time.Second)
		ben = loggedInWith(t, n, token)
		ben.must(sdk.Op{Kind: sdk.OpAddWatch, Path: "/", Type: sdk.WatchRecursive})
		ann.must(set("/team/app", "hidden"))
		ann.must(create("/public", ""))
		rights, _ = n.AwaitRights(within(t), who, rights.Version)
		if got := next(); !slices.Equal(got, []string{"/public false"}) || rights.At("/team/app") != 0 {
			t.Errorf("without the role: the feed has %v, and the rights are %v", got, rights)
		}
		ben.must(sdk.Op{Kind: sdk.OpPing})
		if len(ben.events) != 1 || ben.events[0].Path != "/public" {
			t.Errorf("the watch has told %+v", ben.events)
		}

		// The change log does not give the data away when the space is gone.
		mustAccess(t, n, access.Request{Do: access.RemoveSpace, Name: "team", Force: true})
		feed, _ = n.FollowAs(within(t), nil, sdk.Following{})
		if got := next(); !slices.Equal(got, []string{"/public false"}) {
			t.Errorf("after the removal of the space, the feed has %v", got)
		}
	})
}

func TestTokenAllowsNoMoreThanItsLimitAndExpires(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Super: []sdk.Identity{{Scheme: "sasl", ID: "root"}}})
		withTeam(t, n)
		mustAccess(t, n, access.Request{Do: access.AddAccount, Name: "root", Roles: []string{access.AdminRole}})
		whole, id := newTokenOf(t, n, "root", access.Request{})
		root := loggedInWith(t, n, whole)
		root.must(sdk.Op{Kind: sdk.OpCreate, Path: "/closed", ACL: []sdk.ACL{{Perms: sdk.PermRead, Identity: boss}}})
		root.must(create("/open", ""))
		lease := root.must(sdk.Op{Kind: sdk.OpGrantLease, TTL: 3_600_000}).Result.Attributes.Lease
		root.must(sdk.Op{Kind: sdk.OpPut, Path: "/leased", Lease: lease})

		token, _ := newTokenOf(t, n, "root", access.Request{TTL: 10_000, Limit: &access.Limit{Grants: grantOn("/closed", sdk.PermRead)}})
		limited := loggedInWith(t, n, "root:"+token)
		limited.must(get("/closed"))
		limited.isRefused(set("/closed", ""), "does not allow write on /closed")
		limited.isRefused(get("/open"), "does not allow read on /open")
		for _, op := range []sdk.Op{
			{Kind: sdk.OpRevokeLease, Lease: lease}, {Kind: sdk.OpReconfig, Members: new(BackupRequest{Do: "begin"}.Reshape())},
		} {
			if code := limited.ask(op).Code; code != sdk.CodeNoAuth {
				t.Errorf("%v: %v", op.Kind, code)
			}
		}
		_, hash := access.NewToken()
		for _, request := range []access.Request{{Do: access.AddToken, TokenHash: hash}, {Do: access.RevokeToken, Name: id}, {Do: access.AddAccount, Name: "x"}} {
			if limited.manage(request).Error == "" {
				t.Errorf("the limited token may %s", request.Do)
			}
		}
		if code := openClient(t, n, sdk.Login{}).ask(accountLogin("ann:" + token)).Code; code != sdk.CodeAuthFailed {
			t.Errorf("the token under another name: %v", code)
		}
		limited.isRevokedWithin(11 * time.Second)
		root.must(get("/open"))
		mustAccess(t, n, access.Request{Do: access.RevokeToken, Name: id})
		root.isRevokedWithin(0)
	})
}

func TestCertificateLogsInToItsAccount(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		withTeam(t, n)
		subject := []sdk.Identity{{Scheme: "x509", ID: "CN=ann"}}
		before := openClient(t, n, sdk.Login{Identities: subject})
		mustAccess(t, n, access.Request{Do: access.ChangeAccount, Name: "ann", Identities: subject, Roles: []string{access.AdminRole}})
		before.isRevokedWithin(0)
		linked := openClient(t, n, sdk.Login{Identities: subject})
		if me := linked.manage(access.Request{Do: access.Self}).Caller; !me.Admin || !slices.Equal(me.Accounts, []string{"ann"}) {
			t.Errorf("the certificate is %+v", me)
		}
		mustAccess(t, n, access.Request{Do: access.ChangeAccount, Name: "ann", RemoveRoles: []string{access.AdminRole}})
		linked.isRevokedWithin(0)
		linked = openClient(t, n, sdk.Login{Identities: subject})
		linked.must(get("/team"))
		mustAccess(t, n, access.Request{Do: access.ChangeAccount, Name: "ann", RemoveIdentities: subject})
		linked.isRevokedWithin(0)
		openClient(t, n, sdk.Login{Identities: subject}).isRefused(get("/team"), "needs a role")
	})
}

func TestAccountHidesAFileUser(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", HasFileUser: func(string) bool { return true }, FileUser: func(user, password string) []sdk.Identity {
			return map[string][]sdk.Identity{"file": {{Scheme: "sasl", ID: user}}}[password]
		}})
		await(t, "the feature level", func() bool { return n.Level() == FeatureLevel })
		ann, carl := loggedInWith(t, n, "ann:file"), loggedInWith(t, n, "carl:file")
		withTeam(t, n)
		ann.isRevokedWithin(0)
		if _, err := n.LogIn(within(t), sdk.Credentials{User: "ann", Secret: "file"}); !errors.Is(err, sdk.ErrWrongLogin) {
			t.Errorf("the password of the file: %v", err)
		}
		carl.must(get("/"))
		n.Revoke([]sdk.Identity{{Scheme: "sasl", ID: "carl"}})
		carl.isRevokedWithin(0)
		if warning := mustAccess(t, n, access.Request{Do: access.RemoveAccount, Name: "ann"}).Warning; !strings.Contains(warning, "works again") {
			t.Errorf("the warning is %q", warning)
		}
	})
}

func TestProvidersTokenIsListedAndCanBeRevoked(t *testing.T) {
	simulate(t, func(t *testing.T) {
		roles, expires := []string{"team.owner"}, time.Now().Add(time.Hour)
		c := openClusterWith(t, Config{VerifyToken: func(_ context.Context, token string) (ProviderUser, error) {
			if !strings.HasPrefix(token, "head.") {
				return ProviderUser{}, errors.New("the signature is wrong")
			}
			return ProviderUser{Name: "dex:eva", Roles: roles, Expires: expires}, nil
		}})
		withTeam(t, c.nodes[0])
		eva := loggedInWith(t, c.nodes[1], "head.claims.signature")
		eva.must(create("/team/app", ""))
		roles = []string{"team.reader"}
		loggedInWith(t, c.nodes[1], "head.claims.signature")
		eva.isRefused(set("/team/app", ""), "no role of dex:eva grants write")

		tokens := mustAccess(t, c.nodes[1], access.Request{Do: access.ListTokens, Name: "dex:eva"}).Tokens
		mustAccess(t, c.nodes[0], access.Request{Do: access.RevokeToken, Name: tokens[0].ID})
		eva.isRevokedWithin(time.Second)
		for _, token := range []string{"head.claims.signature", "head.claims.respelled", "forged.claims.signature"} {
			if _, err := c.nodes[1].LogIn(within(t), sdk.Credentials{Secret: token}); !errors.Is(err, sdk.ErrWrongLogin) {
				t.Errorf("%s: %v", token, err)
			}
		}
		c.agree()
	})
}

func TestOwnerThatChangesRolesInALoopIsSlowedDown(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		withTeam(t, n)
		ann, start := loggedInWith(t, n, "ann:first"), time.Now()
		for i := range changeBurst + 2*changeRate {
			if reply := ann.manage(access.Request{Do: access.ChangeRole, Name: "team.reader"}); reply.Error != "" {
				t.Fatal(reply.Error)
			} else if took := time.Since(start); i == changeBurst-1 && took > time.Second {
				t.Errorf("the first changes take %v", took)
			}
		}
		if took := time.Since(start); took < 2*time.Second {
			t.Errorf("all changes take %v", took)
		}
	})
}
