package core

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/digest"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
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

// newService adds a service account to the space of withTeam, and returns its token and the login that the token proves.
func newService(t *testing.T, n *Node, name string) (string, sdk.Login) {
	t.Helper()
	mustAccess(t, n, access.Request{Do: access.AddAccount, Name: name, Service: true, Roles: []string{"team.owner"}})
	token, _ := newTokenOf(t, n, name, access.Request{})
	who, err := n.LogIn(within(t), sdk.Credentials{Secret: token})
	if err != nil {
		t.Fatal(err)
	}
	return token, sdk.Login{Identities: who}
}

func TestServiceAccountsShareLimitsButKeepTheirOwnLeases(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Memory: roomFor(1 << 20), MaxUserSessions: 2})
		withTeam(t, n)
		token, _ := newService(t, n, "team.web")
		_, jobs := newService(t, n, "team.jobs")
		web := loggedInWith(t, n, token)
		web.must(ephemeralAt("/team/lock"))
		lease := web.must(dayLease("team.web")).Result.Attributes.Lease
		web.must(sdk.Op{Kind: sdk.OpPut, Path: "/team/instance", Data: []byte{}, Lease: lease})
		reason := leakLeases(t, n, jobs, 50)
		if code := web.ask(dayLease("team.web")).Code; code != sdk.CodeQuotaExceeded || !strings.Contains(reason, "leases of team.*") {
			t.Errorf("one account hears %q, and the other %v", reason, code)
		}
		awaitClaims()
		if code := openClient(t, n, sdk.Login{}).ask(accountLogin(token)).Code; code != sdk.CodeQuotaExceeded {
			t.Errorf("the third session of the service accounts: %v", code)
		}
		loggedInWith(t, n, "ann:first").must(dayLease("ann"))
		restored, err := readSnapshot(bytes.NewReader(capture(t, n)))
		if err != nil || restored.Holdings.Of("team.*") != heldBy(n, "team.*") || restored.Holdings.UserOfLease(lease) != "team.web" {
			t.Errorf("the snapshot has other users, or the error %v", err)
		}

		mustAccess(t, n, access.Request{Do: access.RemoveAccount, Name: "team.jobs"})
		if held := heldBy(n, "team.*"); held.Leases != 1 || !hasNode(n, "/team/instance") {
			t.Errorf("after the removal of one account, the other has %+v", held)
		}
		mustAccess(t, n, access.Request{Do: access.RemoveSpace, Name: "team", Force: true})
		awaitClaims()
		if hasNode(n, "/team/instance") || hasNode(n, "/team/lock") {
			t.Error("a lease or a session has outlived the space")
		}
	})
}

func TestServiceAccountInAClusterWithFileUsersAndASharedStream(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", HasFileUser: func(name string) bool { return name == "team.old" }})
		withTeam(t, n)
		ann := loggedInWith(t, n, "ann:first")
		if reply := ann.manage(access.Request{Do: access.AddAccount, Name: "team.old", Service: true}); reply.Code != sdk.CodeNodeExists {
			t.Errorf("the name of a file's user: %+v", reply)
		}
		_, web := newService(t, n, "team.web")
		_, err := n.StreamOf(within(t), web.Identities, true)
		streams := ann.manage(access.Request{Do: access.ListStreams}).Streams
		if err != nil || len(streams) != 1 || !slices.Equal(streams[0].Paths, []string{"/team"}) {
			t.Errorf("the owner sees the streams %+v; the error is %v", streams, err)
		}
	})
}

// harmless has an operation for each word of Can, which needs that permission and then fails for another cause.
var harmless = map[string]sdk.Op{
	"read":   {Kind: sdk.OpGetData},
	"write":  {Kind: sdk.OpSetData, Version: 1 << 20},
	"create": {Kind: sdk.OpCreate, ACL: sdk.OpenACL()},
	"delete": {Kind: sdk.OpDelete, Version: 1 << 20},
	"admin":  {Kind: sdk.OpSetACL, ACL: sdk.OpenACL(), Version: 1 << 20},
}

// An administrator asks about each user, and each user tries. Roles and ACLs are random, also those of Grove's own nodes.
// TestEveryFrontendDecidesLikeTheModel in cmd/grove makes the comparison at the other ports.
func TestCanSaysWhatARequestGets(t *testing.T) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			simulate(t, func(t *testing.T) { compareCan(t, rand.New(rand.NewPCG(seed, 0)), seed%2 == 0) })
		})
	}
}

func compareCan(t *testing.T, random *rand.Rand, loginRequired bool) {
	n := openNode(t, Config{ID: "n1", LoginRequired: loginRequired, Super: []sdk.Identity{boss}})
	withTeam(t, n)
	root := openClient(t, n, sdk.Login{Identities: []sdk.Identity{boss}})
	changing := []string{"/team", "/team/app", "/team/app/key", "/open", "/open/key", "/zookeeper/extra", "/zookeeper/quota/open",
		"/zookeeper/quota/open/zookeeper_limits", "/zookeeper/quota/team", "/zookeeper/quota/team/zookeeper_limits", "/grove", "/grove/modules", "/grove/modules/team:m", "/grove/modules/m"}
	for _, path := range changing[1:] {
		root.must(create(path, "count=1000"))
	}
	changing = append(changing, "/", sdk.ZooKeeperRoot)
	lease := root.must(dayLease("ann")).Result.Attributes.Lease
	paths := append(slices.Clone(changing), sdk.LeasesRoot, fmt.Sprint(sdk.LeasesRoot, "/", lease), "/zookeeper/config", "/zookeeper/quota")

	mustAccess(t, n, access.Request{Do: access.AddRole, Name: "ruler", Rights: []access.Right{access.RightRules}})
	mustAccess(t, n, access.Request{Do: access.AddAccount, Name: "cid", Roles: []string{"ruler"}})
	certificate := sdk.Identity{Scheme: "x509", ID: "CN=host"}
	users := map[string]*client{
		"world:anyone": openClient(t, n, sdk.Login{Require: sdk.Requirement{Named: loginRequired}}),
		"x509:CN=host": openClient(t, n, sdk.Login{Identities: []sdk.Identity{certificate}}),
	}
	named := []sdk.Identity{sdk.Anyone, certificate}
	for _, name := range []string{"ann", "ben", "cid"} {
		token, _ := newTokenOf(t, n, name, access.Request{})
		users[name], named = loggedInWith(t, n, token), append(named, sdk.Identity{Scheme: sdk.SchemeSASL, ID: name})
	}
	perms := func() sdk.Perm { return sdk.Perm(1 + random.IntN(31)) }
	operations, names, answers := slices.Sorted(maps.Keys(harmless)), slices.Sorted(maps.Keys(users)), map[bool]int{}
	for range 30 {
		mustAccess(t, n, access.Request{Do: access.ChangeRole, Name: "team.reader", Grants: grantOn(changing[random.IntN(3)], perms())})
		acl := []sdk.ACL{{Perms: perms(), Identity: named[random.IntN(len(named))]}, {Perms: perms(), Identity: named[random.IntN(len(named))]}}
		root.must(sdk.Op{Kind: sdk.OpSetACL, Path: changing[random.IntN(len(changing))], ACL: acl, Version: sdk.AnyVersion})
		for range 30 {
			name, operation, path := names[random.IntN(len(names))], operations[random.IntN(len(operations))], paths[random.IntN(len(paths))]
			op := harmless[operation]
			op.Path = path
			code := users[name].ask(op).Code
			if code == sdk.CodeBadArguments || path == "/" && op.Kind.Info().OnParent { // no client can do that
				continue
			}
			if code == sdk.CodeNodeExists && sdk.Below(path, "/team") && (name == "ann" || name == "ben") {
				continue // on the way to its rights, a member of the team gets that answer also if it may not create
			}
			if random.IntN(2) == 0 && !strings.Contains(name, ":") {
				name = "sasl:" + name // as in an ACL
			}
			said := mustAccess(t, n, access.Request{Do: access.Can, Name: name, Operation: operation, Path: path}).Decision
			answers[said.Allowed]++
			if said.Allowed != (code != sdk.CodeNoAuth && code != sdk.CodeAuthRequired) {
				t.Errorf("can %s %s %s says %+v, and the request gets: %v", name, operation, path, *said, code)
			}
		}
	}
	if answers[true] < 100 || answers[false] < 100 {
		t.Errorf("the answers are too uniform: %v", answers)
	}
}

// The first client of each member finds the root closed, and all members have closed it only once.
func TestRootIsClosedForTheFirstClient(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openClusterWith(t, Config{CloseRoot: true})
		var clients sync.WaitGroup
		for _, n := range c.nodes {
			clients.Go(func() {
				stranger := openClient(t, n, sdk.Login{})
				for _, path := range []string{"/app", "/grove/validators", "/zookeeper/x", "/zookeeper/quota/x"} {
					if code := stranger.ask(create(path, "")).Code; code != sdk.CodeNoAuth {
						t.Errorf("create %s: %v", path, code)
					}
				}
				if stat := stranger.ask(get("/")).Result.Stat; stat.Aversion != 1 {
					t.Errorf("the root's ACL was set %d times", stat.Aversion)
				}
			})
		}
		clients.Wait()
	})
}

// CloseRoot closes an existing tree, keeps named identities, and never undoes an operator's ACL.
func TestCloseRootKeepsWhatOperatorsSet(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := Config{ID: "n1", Dir: t.TempDir(), Super: []sdk.Identity{boss}}
		var n *Node
		restart := func() *client {
			if n != nil {
				if err := n.Close(); err != nil {
					t.Fatal(err)
				}
			}
			n = openNode(t, cfg)
			return openClient(t, n, sdk.Login{Identities: []sdk.Identity{boss}})
		}
		own := create("/grove", "")
		own.ACL = append(sdk.OpenACL(), private...)
		restart().must(own)

		cfg.CloseRoot = true
		operator := restart()
		want := []sdk.ACL{private[0], {Perms: sdk.PermRead, Identity: sdk.Anyone}}
		if got := operator.ask(sdk.Op{Kind: sdk.OpGetACL, Path: "/grove"}).Result.ACL; !slices.Equal(got, want) {
			t.Errorf("/grove has %v, want %v", got, want)
		}
		operator.must(sdk.Op{Kind: sdk.OpSetACL, Path: "/", ACL: sdk.OpenACL(), Version: 1})

		restart()
		openClient(t, n, sdk.Login{}).must(create("/app", ""))
	})
}

// A member that learns of an operator's ACL only while it opens its session leaves that ACL alone.
func TestLateMemberDoesNotCloseTheRootAgain(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		stranger := openClient(t, n, sdk.Login{})
		late := &rootCloser{store: n.store, logger: n.logger, turn: make(chan struct{}, 1), open: func(ctx context.Context) (sdk.Session, error) {
			stranger.must(sdk.Op{Kind: sdk.OpSetACL, Path: "/", ACL: sdk.OpenACL()})
			return n.opener.openAsSuperuser(ctx)
		}}
		if err := late.ensureClosed(within(t)); err != nil {
			t.Fatal(err)
		}
		stranger.must(create("/app", ""))
	})
}

var fredOfFile = sdk.Identity{Scheme: sdk.SchemeSASL, ID: "fred"}

// anyFileUser gives every name the password "file".
func anyFileUser(user, password string) []sdk.Identity {
	if password != "file" {
		return nil
	}
	return []sdk.Identity{{Scheme: sdk.SchemeSASL, ID: user}}
}

func mustLogIn(t *testing.T, n *Node, user, secret string) []sdk.Identity {
	t.Helper()
	who, err := n.LogIn(within(t), sdk.Credentials{User: user, Secret: secret})
	if err != nil {
		t.Fatal(err)
	}
	return who
}

func TestGateRefusesAStrangerUntilItLogsIn(t *testing.T) {
	simulate(t, func(t *testing.T) {
		audited := make(chan *Audited, 100)
		n := openNode(t, Config{ID: "n1", FileUser: anyFileUser, Audit: func(a *Audited) { audited <- a }})
		login := sdk.Login{Require: sdk.Requirement{Schemes: []string{"sasl"}}}
		c := openClient(t, n, login)
		c.must(sdk.Op{Kind: sdk.OpPing})
		c.must(sdk.Op{Kind: sdk.OpAuth, Scheme: sdk.SchemeDigest, Data: []byte("eve:any")})
		c.ask(accountLogin("fred:guess"))
		for _, op := range []sdk.Op{
			get("/"), create("/early", ""), {Kind: sdk.OpWhoAmI}, {Kind: sdk.OpAddWatch, Path: "/"}, {Kind: sdk.OpSetWatches},
			{Kind: sdk.OpMultiRead, Ops: []sdk.Op{get("/")}},
		} {
			if code := c.ask(op).Code; code != sdk.CodeAuthRequired {
				t.Errorf("%v gives %v", op.Kind, code)
			}
		}
		refusals := 0
		for len(audited) > 0 {
			if a := <-audited; a.Op.Path == "/early" && a.Reply.Code == sdk.CodeAuthRequired {
				refusals++
			}
		}
		if refusals != 1 {
			t.Errorf("the audit log has %d refusals, and the session is %+v", refusals, c.Info())
		}
		c.must(accountLogin("fred:file"))
		c.must(create("/early", ""))

		info := c.Info()
		login.SessionID, login.Password = info.ID, info.Password[:]
		if code := openClient(t, n, login).ask(get("/")).Code; code != sdk.CodeAuthRequired {
			t.Errorf("the next connection of the session gets %v", code)
		}
	})
}

// A reload comes between the check of a password or a provider's token, and the use of what that has proved.
func TestRevocationEndsALoginThatIsNotInUse(t *testing.T) {
	simulate(t, func(t *testing.T) {
		expires := time.Now().Add(time.Hour)
		n := openNode(t, Config{
			ID: "n1", FileUser: anyFileUser, Super: []sdk.Identity{fredOfFile},
			VerifyToken: func(context.Context, string) (ProviderUser, error) {
				return ProviderUser{Name: "dex:eva", Expires: expires}, nil
			},
		})
		await(t, "the feature level", func() bool { return n.Level() == FeatureLevel })
		fred, eva, gina := mustLogIn(t, n, "fred", "file"), mustLogIn(t, n, "", "head.claims.signature"), mustLogIn(t, n, "gina", "file")
		n.Revoke([]sdk.Identity{fred[0], eva[0]})
		for _, who := range [][]sdk.Identity{fred, fred[1:], eva} {
			ctx := within(t)
			_, session := n.Open(ctx, sdk.Login{Identities: who})
			_, feed := n.FollowAs(ctx, who, sdk.Following{})
			_, snapshot := n.SnapshotAs(ctx, who, "/")
			_, rights := n.AwaitRights(ctx, who, 0)
			_, users := n.KeyUsers(ctx, "/etcd", who)
			for i, err := range []error{session, feed, snapshot, rights, users, n.MoveLeader(ctx, sdk.Operator{Identities: who}, "n1")} {
				if !errors.Is(err, sdk.ErrRevoked) {
					t.Errorf("call %d of %v gives %v", i, who, err)
				}
			}
			if left := n.Identities(who); len(left) > 0 {
				t.Errorf("%v is still %v", who, left)
			}
		}
		for _, who := range [][]sdk.Identity{gina, mustLogIn(t, n, "fred", "file"), mustLogIn(t, n, "", "head.claims.signature")} {
			openClient(t, n, sdk.Login{Identities: who}).must(get("/"))
		}
	})
}

// Other members would refuse a write that had the credential, because no account knows it.
func TestLocalCredentialStaysOutOfTheLog(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openClusterWith(t, Config{FileUser: anyFileUser})
		n := c.nodes[1]
		withTeam(t, n)
		for path, fred := range map[string]*client{
			"/opened": openClient(t, n, sdk.Login{Identities: mustLogIn(t, n, "fred", "file")}), "/logged-in": loggedInWith(t, n, "fred:file"),
		} {
			fred.must(create(path, ""))
			if who := fred.must(sdk.Op{Kind: sdk.OpWhoAmI}).Result.Who; !slices.Equal(who, []sdk.Identity{fredOfFile}) {
				t.Errorf("the session has %v", who)
			}
		}
		c.agree()
	})
}

// failedPasswords is a guard that lists the passwords of failed logins.
type failedPasswords struct {
	sdk.LoginGuard
	list []string
}

func (g *failedPasswords) Admit(_ context.Context, attempt sdk.LoginAttempt, failure error) error {
	if failure != nil {
		g.list = append(g.list, attempt.Password)
	}
	return nil
}

func TestGuessCountsEvenIfItsClientHangsUp(t *testing.T) {
	simulate(t, func(t *testing.T) {
		guard := new(failedPasswords)
		n := openNode(t, Config{ID: "n1", Logins: guard})
		gone, hangUp := context.WithCancel(t.Context())
		hangUp()
		try := func(ctx context.Context, secret string, want error, counted ...string) {
			t.Helper()
			guard.list = nil
			_, err := n.LogIn(ctx, sdk.Credentials{User: "ann", Secret: secret})
			if !errors.Is(err, want) || !slices.Equal(guard.list, counted) {
				t.Errorf("%s: got %v and the failures %q, want %v and %q", secret, err, guard.list, want, counted)
			}
		}
		mustAccess(t, n, access.Request{Do: access.AddAccount, Name: "ann", Password: hashed(t, "ann", "first")})
		try(gone, "early", context.Canceled) // the right password waits too
		try(gone, "first", context.Canceled)
		try(t.Context(), "first", nil)
		try(gone, "guess", context.Canceled, "guess")
		try(t.Context(), "guess", sdk.ErrWrongLogin, "guess")

		mustAccess(t, n, access.Request{Do: access.ChangeAccount, Name: "ann", Password: hashed(t, "ann", "second"), KeepOld: 60_000})
		try(gone, "second", context.Canceled)
		try(gone, "another", context.Canceled, "another")
		try(t.Context(), "second", nil)

		mustAccess(t, n, access.Request{Do: access.ChangeAccount, Name: "ann", DropOld: true})
		mustAccess(t, n, access.Request{Do: access.ChangeAccount, Name: "ann", Password: hashed(t, "ann", "third"), KeepOld: 60_000})
		try(gone, "typo", context.Canceled)
		try(t.Context(), "third", nil, "third") // only the hash gives the verdict
		try(t.Context(), "third", nil)
	})
}

// passwordsLater is a guard whose allowance for passwords is used up.
type passwordsLater struct{ sdk.LoginGuard }

func (passwordsLater) Admit(_ context.Context, attempt sdk.LoginAttempt, _ error) error {
	if attempt.Mechanism == sdk.MechanismPassword {
		return sdk.ErrTooManyLogins
	}
	return nil
}

func TestLoginOfAPluginIsLaterOnlyForPasswords(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const likeAToken = "eyJhbGciOiJSUzI1NiJ9.e30.guess"
		c := openClient(t, openNode(t, Config{ID: "n1", Logins: passwordsLater{}}), sdk.Login{Frontend: "plugin"})
		for login, want := range map[string]sdk.Code{
			"ann:secret": sdk.CodeConnectionLoss, "ann:" + likeAToken: sdk.CodeConnectionLoss,
			"foreign.7": sdk.CodeAuthFailed, likeAToken: sdk.CodeAuthFailed,
		} {
			if got := c.ask(sdk.Op{Kind: sdk.OpAuth, Scheme: sdk.SchemeAccount, Data: []byte(login)}).Code; got != want {
				t.Errorf("%s: %v, want %v", login, got, want)
			}
		}
	})
}

// Passwords prove what the hash function of the configuration makes of them.
func TestDigestAlgorithm(t *testing.T) {
	simulate(t, func(t *testing.T) {
		algorithm, err := digest.ParseAlgorithm("SHA-256")
		if err != nil {
			t.Fatal(err)
		}
		boss := algorithm.Identity([]byte("boss:secret"))
		n := openNode(t, Config{ID: "n1", Digest: algorithm, Super: []sdk.Identity{boss}})
		c := openClient(t, n, sdk.Login{})
		secret := create("/secret", "")
		secret.ACL = []sdk.ACL{{Perms: sdk.PermAll, Identity: algorithm.Identity([]byte("bob:b"))}}
		c.must(secret)
		for password, code := range map[string]sdk.Code{"bob:c": sdk.CodeNoAuth, "bob:b": sdk.OK} {
			other := openClient(t, n, sdk.Login{})
			other.must(sdk.Op{Kind: sdk.OpAuth, Scheme: "digest", Data: []byte(password)})
			if m := other.ask(sdk.Op{Kind: sdk.OpGetData, Path: "/secret"}); m.Code != code {
				t.Errorf("%s: %v", password, m.Code)
			}
		}
		c.must(sdk.Op{Kind: sdk.OpAuth, Scheme: "digest", Data: []byte("boss:secret")})
		c.must(sdk.Op{Kind: sdk.OpGetData, Path: "/secret"})
	})
}

func useToken(t *testing.T, n *Node, token string) []sdk.Identity {
	t.Helper()
	who, err := n.LogIn(within(t), sdk.Credentials{Secret: token})
	if err != nil {
		t.Fatal(err)
	}
	return who
}

func TestOnlyLongLivedTokensInUseCountAsExpiring(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const day = 24 * time.Hour
		clock := new(wallClock)
		n := openNode(t, Config{ID: "n1", Now: clock.now})
		withTeam(t, n) // nobody uses its token
		add := func(comment string, ttl time.Duration) string {
			token, _ := newTokenOf(t, n, "ben", access.Request{Comment: comment, TTL: ttl.Milliseconds()})
			return token
		}
		expect := func(when string, want ...string) {
			t.Helper()
			var got []string
			for _, k := range ExpiringTokens(n) {
				got = append(got, k.Comment)
			}
			if slices.Sort(got); !slices.Equal(got, want) {
				t.Errorf("%s: got %q, want %q", when, got, want)
			}
		}
		session := loggedInWith(t, n, add("session", 30*day))
		feed, err := n.FollowAs(t.Context(), useToken(t, n, add("feed", 30*day)), sdk.Following{From: n.store.Zxid()})
		if err != nil {
			t.Fatal(err)
		}
		nightly, login := add("nightly", 30*day), add(access.LoginComment+"host", 30*day)
		useToken(t, n, add("used once", 30*day))
		loggedInWith(t, n, add("short", day))
		clock.set(23 * time.Hour)
		expect("at the end of a short token")
		clock.set(22 * day)
		expect("before the last quarter")

		clock.set(23 * day)
		useToken(t, n, nightly)
		useToken(t, n, login)
		clock.set(24 * day)
		expect("in the last quarter", "feed", "nightly", "session")

		session.must(accountLogin(add("session", 30*day)))
		clock.set(24*day + 3*time.Minute)
		expect("after the rotation of one token", "feed", "nightly")
		add("feed", 30*day)
		add("nightly", 30*day)
		expect("after the rotation of all tokens", "feed")
		_ = feed.Close()
		clock.set(24*day + 6*time.Minute)
		expect("after the last client has left")

		clock.set(26 * day)
		useToken(t, n, nightly)
		for i := range 62 {
			clock.set(26*day + time.Duration(i)*time.Minute)
			useToken(t, n, login)
		}
		expect("with a forgotten job, and a service on a person's login", "login at host", "nightly")
	})
}

func TestRemovalNamesUsedTokensAndConsumers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openClusterWith(t, Config{Consumers: func(_ context.Context, streams []int64) ([]string, bool) {
			return []string{fmt.Sprint("labels", streams)}, true
		}})
		n := c.nodes[0]
		withTeam(t, n) // nobody uses its token
		token, id := newTokenOf(t, n, "ben", access.Request{Comment: "printer"})
		loggedInWith(t, c.nodes[2], token)
		const consumers = "deleted NATS consumers and their offsets: labels[%d]"

		stream := mustAccess(t, n, access.Request{Do: access.SetStream, Name: "ben"}).Streams[0].ID
		got := mustAccess(t, n, access.Request{Do: access.RemoveStream, Name: fmt.Sprint(stream)}).Warning
		if got != fmt.Sprintf(consumers, stream) {
			t.Errorf("the removal of a stream warns %q", got)
		}
		stream = mustAccess(t, n, access.Request{Do: access.SetStream, Name: "ben"}).Streams[0].ID
		effects := mustAccess(t, n, access.Request{Do: access.Review, Operation: string(access.RemoveAccount), Name: "ben"}).Effects
		if !slices.Equal(effects.Consumers, []string{fmt.Sprintf("labels[%d]", stream)}) || effects.Streams != nil {
			t.Errorf("the review of the removal has %+v", effects)
		}
		got = mustAccess(t, n, access.Request{Do: access.RemoveAccount, Name: "ben", Guard: effects.Guard}).Warning
		if got != fmt.Sprintf(`revoked tokens that were in use: %s of ben ("printer"); `+consumers, id, stream) {
			t.Errorf("the removal of an account warns %q", got)
		}
		got = mustAccess(t, n, access.Request{Do: access.RemoveAccount, Name: "ann"}).Warning
		if got != "no user account owns the space team now: run 'grove user grant USER team.owner' as an administrator" {
			t.Errorf("the removal of an unused account warns %q", got)
		}

		mustAccess(t, n, access.Request{Do: access.AddAccount, Name: "team.web", Service: true, Roles: []string{"team.reader"}})
		token, id = newTokenOf(t, n, "team.web", access.Request{})
		useToken(t, c.nodes[1], token)
		stream = mustAccess(t, n, access.Request{Do: access.SetStream, Name: "team.web"}).Streams[0].ID
		got = mustAccess(t, n, access.Request{Do: access.RemoveSpace, Name: "team"}).Warning
		if !strings.HasSuffix(got, fmt.Sprintf("in use: %s of team.web; "+consumers, id, stream)) {
			t.Errorf("the removal of a space warns %q", got)
		}
	})
}

func TestRemovalSucceedsWhileAMemberAndNATSAreDown(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openClusterWith(t, Config{Consumers: func(ctx context.Context, _ []int64) ([]string, bool) {
			<-ctx.Done()
			return nil, false
		}})
		leader, followers := c.leader()
		n, down := c.nodes[leader], c.nodes[followers[0]]
		withTeam(t, n)
		mustAccess(t, n, access.Request{Do: access.SetStream, Name: "ben"})
		if err := down.Close(); err != nil {
			t.Fatal(err)
		}
		got := mustAccess(t, n, access.Request{Do: access.RemoveAccount, Name: "ben"}).Warning
		if !strings.Contains(got, "may have been in use at "+down.cfg.ID+", which") || !strings.Contains(got, "could not list") {
			t.Errorf("the removal warns %q", got)
		}
	})
}

// BenchmarkAccounts measures all that accounts add to a request, in a cluster with 10,000 accounts, 1,000 roles and 100
// spaces. The client has three roles. A read is answered without a socket, so it shows the cost in nanoseconds, and not as
// a part of a real request.
func BenchmarkAccounts(b *testing.B) {
	n, err := Open(Config{ID: "n1", Dir: b.TempDir(), PeerListener: simtest.Listen(b), MaxTimeout: time.Hour, MinFree: 1 << 20})
	if err != nil {
		b.Fatal(err)
	}
	defer n.Close()
	for tick := time.Tick(time.Millisecond); n.Level() < FeatureLevel; <-tick {
	}
	const path = "/teams/t7/app/config"
	read := func(name, secret string) {
		session, err := n.Open(b.Context(), sdk.Login{Timeout: time.Hour, Identities: []sdk.Identity{{Scheme: "ip", ID: "127.0.0.1"}}})
		if err != nil {
			b.Fatal(err)
		}
		defer session.Close()
		replies := make([]sdk.Message, 1)
		do := func(b *testing.B, op *sdk.Op) {
			if err := session.Submit(b.Context(), 1, op); err != nil {
				b.Fatal(err)
			}
			if _, err := session.Next(b.Context(), replies); err != nil || replies[0].Code != sdk.OK {
				b.Fatal(replies[0].Code, err)
			}
		}
		if secret != "" {
			do(b, new(accountLogin(secret)))
		}
		do(b, &sdk.Op{Kind: sdk.OpPut, Path: path})
		b.Run(name, func(b *testing.B) {
			for op := get(path); b.Loop(); {
				do(b, &op)
			}
		})
	}
	read("read/without", "")

	role := func(i int) string { return fmt.Sprintf("t%d.r%d", i%100, i/100%10) }
	password := hashed(b, "user", "secret")
	for _, kind := range []struct {
		count   int
		request func(i int) access.Request
	}{
		{100, func(i int) access.Request {
			return access.Request{Do: access.AddSpace, Name: fmt.Sprint("t", i), Path: fmt.Sprint("/teams/t", i)}
		}},
		{1000, func(i int) access.Request {
			return access.Request{Do: access.AddRole, Name: role(i), Grants: grantOn(fmt.Sprintf("/teams/t%d/app", i%100), sdk.PermAll)}
		}},
		{10_000, func(i int) access.Request {
			return access.Request{Do: access.AddAccount, Name: fmt.Sprint("u", i), Password: password, Roles: []string{role(i), role(i + 1), role(i + 2)}}
		}},
	} {
		var adding sync.WaitGroup
		for first := range 100 {
			adding.Go(func() {
				for i := first; i < kind.count; i += 100 {
					if _, err := n.Access(b.Context(), sdk.Operator{Identities: []sdk.Identity{sdk.Super}}, kind.request(i)); err != nil {
						b.Error(err)
					}
				}
			})
		}
		adding.Wait()
	}
	read("read/with", "u7:secret")
	b.Run("repeated login", func(b *testing.B) {
		for b.Loop() {
			if _, err := n.LogIn(b.Context(), sdk.Credentials{User: "u7", Secret: "secret"}); err != nil {
				b.Fatal(err)
			}
		}
	})
}
