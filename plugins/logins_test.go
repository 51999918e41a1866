package plugins

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/coretest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

var fileUser = sdk.Identity{Scheme: sdk.SchemeSASL, ID: "fred"}

// failures is a guard that records the failed logins.
type failures struct {
	sdk.LoginGuard
	of []string
}

func (f *failures) Admit(_ context.Context, attempt sdk.LoginAttempt, failure error) error {
	if failure != nil {
		f.of = append(f.of, attempt.Frontend+" "+attempt.User+" "+attempt.Address)
	}
	return nil
}

// team is a server with the space /team, its owner alice, and the user fred in its configuration.
type team struct {
	t            *testing.T
	node         *core.Node
	failed       failures
	filePassword atomic.Value
}

func withTeam(t *testing.T, story func(*testing.T, *team)) { withServer(t, false, story) }

func withServer(t *testing.T, loginRequired bool, story func(*testing.T, *team)) {
	synctest.Test(t, func(t *testing.T) {
		r := &team{t: t}
		r.filePassword.Store("old")
		cluster := coretest.Open(t, 1, 1, func(cfg *core.Config) {
			cfg.Logins, cfg.LoginRequired = &r.failed, loginRequired
			cfg.FileUser = func(user, password string) []sdk.Identity {
				if user == fileUser.ID && password == r.filePassword.Load() {
					return []sdk.Identity{fileUser}
				}
				return nil
			}
		})
		defer cluster.Close()
		if err := cluster.Serve(t.Context()); err != nil {
			t.Fatal(err)
		}
		r.node = cluster.Node(0)
		password, _ := access.HashPassword("alice", "secret", false)
		r.manage(access.Request{Do: access.AddSpace, Name: "team", Path: "/team"})
		r.manage(access.Request{Do: access.AddAccount, Name: "alice", Password: password, Roles: []string{"team.owner"}})
		story(t, r)
	})
}

func (r *team) manage(request access.Request) {
	r.t.Helper()
	if _, err := r.node.Access(r.t.Context(), sdk.Operator{Identities: []sdk.Identity{sdk.Super}}, request); err != nil {
		r.t.Fatal(err)
	}
}

func (r *team) plugin(words ...string) *limited {
	return newLimited(r.node, "door", grant(r.t, words...), feedPace{})
}

func (r *team) logIn(host sdk.Host, user, secret string) []sdk.Identity {
	r.t.Helper()
	who, err := sdk.LogIn(r.t.Context(), host, sdk.Credentials{User: user, Secret: secret})
	if err != nil {
		r.t.Fatal(err)
	}
	return who
}

// do opens a session, and returns the outcome of one operation.
func (r *team) do(host sdk.Host, who []sdk.Identity, op sdk.Op) (sdk.Result, error) {
	session, err := host.Open(r.t.Context(), sdk.Login{Identities: who})
	if err != nil {
		return sdk.Result{}, err
	}
	caller := sdk.NewCaller(session)
	defer caller.Close(r.t.Context())
	return caller.Do(r.t.Context(), op)
}

// expectEverywhere checks the error with which a session, a feed, a snapshot and the rights begin.
func (r *team) expectEverywhere(host *limited, who []sdk.Identity, want error) {
	r.t.Helper()
	ctx := r.t.Context()
	_, session := r.do(host, who, sdk.Op{Kind: sdk.OpWhoAmI})
	feed, following := host.FollowAs(ctx, who, sdk.Following{})
	if following == nil {
		_, following = feed.Next(ctx, make([]sdk.Transaction, 1))
		feed.Close()
	}
	snapshot, showing := host.SnapshotAs(ctx, who, "/")
	if showing == nil {
		_, showing = snapshot.Next(ctx, make([]sdk.Change, 1))
		snapshot.Close()
	}
	_, rights := host.AwaitRights(ctx, who, 0)
	for i, err := range []error{session, following, showing, rights} {
		if !errors.Is(err, want) {
			r.t.Errorf("call %d gives %v, want %v", i, err, want)
		}
	}
}

func createOp(path string) sdk.Op { return sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: sdk.OpenACL()} }

func TestClientGetsWhatGrantAndAccountBothAllow(t *testing.T) {
	withTeam(t, func(t *testing.T, r *team) {
		host := r.plugin("feed", "write:/team/a")
		alice := r.logIn(host, "alice", "secret")
		if _, err := r.do(host, nil, createOp("/team/a")); !errors.Is(err, sdk.CodeNoAuth) {
			t.Errorf("without a login: %v", err)
		}
		if _, err := r.do(host, alice, createOp("/team/a")); err != nil {
			t.Error(err)
		}
		if _, err := r.do(host, alice, createOp("/team/b")); !errors.Is(err, sdk.CodeNoAuth) {
			t.Errorf("outside the grant: %v", err)
		}
		if _, err := r.do(host, alice[:1], sdk.Op{Kind: sdk.OpWhoAmI}); !errors.Is(err, sdk.CodeNoAuth) {
			t.Errorf("the name without its credential: %v", err)
		}
		r.expectEverywhere(host, alice, nil)
		r.expectEverywhere(r.plugin("feed", "as:sasl"), alice, sdk.CodeNoAuth) // another plugin has not logged her in
		r.manage(access.Request{Do: access.ChangeAccount, Name: "alice", NoPassword: true})
		r.expectEverywhere(host, alice, sdk.ErrRevoked)
	})
}

func TestNoGrantReplacesALogin(t *testing.T) {
	for _, word := range []string{"as:" + sdk.SchemeCredential, "as:" + sdk.SchemeCredential + ":alice", "as:super:role"} {
		if _, err := ParseGrant([]string{word}); err == nil {
			t.Errorf("%s is a grant", word)
		}
	}
	anySuper, byRole := grant(t, "as:super"), sdk.Identity{Scheme: sdk.SchemeSuper, ID: "role"}
	if anySuper.login([]sdk.Identity{byRole}, nil) == nil || anySuper.op(&sdk.Op{Kind: sdk.OpSASL, Who: byRole}) == sdk.OK {
		t.Error("as:super gives the super identity of a role")
	}
}

func TestGrantOfTokensAllowsNoOtherRequest(t *testing.T) {
	for want, requests := range map[sdk.Code][]sdk.Reshape{
		sdk.OK: {access.Request{Do: access.AddToken, Bound: true}.Reshape()},
		sdk.CodeNoAuth: {
			access.Request{Do: access.AddToken}.Reshape(), access.Request{Do: access.AddAccount, Bound: true}.Reshape(), {Leaving: "n1"},
		},
	} {
		for _, request := range requests {
			if got := grant(t, "tokens").op(&sdk.Op{Kind: sdk.OpReconfig, Members: &request}); got != want {
				t.Errorf("%+v: %v, want %v", request, got, want)
			}
		}
	}
}

func TestReplacedPasswordOfAFileUserDoesNotComeBack(t *testing.T) {
	withTeam(t, func(t *testing.T, r *team) {
		host := r.plugin("feed")
		old := r.logIn(host, "fred", "old")
		r.expectEverywhere(host, old, nil)
		r.filePassword.Store("new")
		r.node.Revoke([]sdk.Identity{fileUser})
		r.expectEverywhere(host, r.logIn(host, "fred", "new"), nil)
		r.expectEverywhere(host, old, sdk.ErrRevoked)
	})
}

func TestReplyOfOpAuthCountsAsALogin(t *testing.T) {
	withTeam(t, func(t *testing.T, r *team) {
		for _, login := range [][2]string{{"account", "alice:secret"}, {"digest", "alice:secret"}, {"account", "fred:old"}} {
			host := r.plugin("feed")
			reply, err := r.do(host, nil, sdk.Op{Kind: sdk.OpAuth, Scheme: login[0], Data: []byte(login[1])})
			if err != nil {
				t.Fatal(login, err)
			}
			r.expectEverywhere(host, reply.Who, nil)
		}
	})
}

// lateReply is a session whose server revokes fred just before the plugin gets a reply.
type lateReply struct {
	sdk.Session
	node *core.Node
}

func (s lateReply) Next(ctx context.Context, dst []sdk.Message) (int, error) {
	defer s.node.Revoke([]sdk.Identity{fileUser})
	return s.Session.Next(ctx, dst)
}

func TestReloadBeforeTheReplyOfOpAuthEndsTheLogin(t *testing.T) {
	withTeam(t, func(t *testing.T, r *team) {
		host, auth := r.plugin("feed"), sdk.Op{Kind: sdk.OpAuth, Scheme: "account", Data: []byte("fred:old")}
		inner, err := r.node.Open(t.Context(), sdk.Login{})
		if err != nil {
			t.Fatal(err)
		}
		defer inner.Close()
		session, replies := host.limit(lateReply{inner, r.node}, host.grant.op, nil), make([]sdk.Message, 1)
		if err := session.Submit(t.Context(), 1, &auth); err != nil {
			t.Fatal(err)
		}
		if _, err := session.Next(t.Context(), replies); err != nil {
			t.Fatal(err)
		}
		r.expectEverywhere(host, replies[0].Result.Who, sdk.ErrRevoked)

		fresh, err := r.do(host, nil, auth)
		if err != nil {
			t.Fatal(err)
		}
		r.expectEverywhere(host, fresh.Who, nil)
	})
}

func TestFailedLoginCountsOnceUnderThePluginsName(t *testing.T) {
	withTeam(t, func(t *testing.T, r *team) {
		host := r.plugin("as:ip")
		_, err := host.LogIn(t.Context(), sdk.Credentials{User: "alice", Secret: "guess", Frontend: "another", Address: "192.0.2.1"})
		_, inSession := r.do(host, []sdk.Identity{{Scheme: "ip", ID: "192.0.2.2"}}, sdk.Op{Kind: sdk.OpAuth, Scheme: "account", Data: []byte("alice:guess")})
		want := []string{"door alice 192.0.2.1", "door alice 192.0.2.2"}
		if !errors.Is(err, sdk.ErrWrongLogin) || !errors.Is(inSession, sdk.CodeAuthFailed) || !slices.Equal(r.failed.of, want) {
			t.Errorf("%v; %v; the guard has seen %q", err, inSession, r.failed.of)
		}
	})
}

// lateWaiter is a server that revokes fred just before it begins to wait.
type lateWaiter struct{ *core.Node }

func (h lateWaiter) AwaitRights(ctx context.Context, who []sdk.Identity, known uint64) (sdk.Rights, error) {
	h.Revoke(who)
	return h.Node.AwaitRights(ctx, who, known)
}

func TestRevocationJustBeforeAWaitEndsIt(t *testing.T) {
	withTeam(t, func(t *testing.T, r *team) {
		host := newLimited(lateWaiter{r.node}, "door", Grant{}, feedPace{})
		known, _ := r.node.AwaitRights(t.Context(), nil, 0)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := host.AwaitRights(ctx, r.logIn(host, "fred", "old"), known.Version); !errors.Is(err, sdk.ErrRevoked) || ctx.Err() != nil {
			t.Errorf("%v; the second is over: %v", err, ctx.Err())
		}
	})
}

func TestServerForgetsTheLoginsThatWereUsedLeast(t *testing.T) {
	l := &logins{host: sdk.UnimplementedHost{}}
	login := func(i int) []sdk.Identity { return []sdk.Identity{{Scheme: sdk.SchemeCredential, ID: fmt.Sprint(i)}} }
	for i := range 3 * maxLogins {
		l.remember(login(i))
		if _, err := l.resolve(login(0)); err != nil {
			t.Fatalf("a login in use is gone after %d others: %v", i, err)
		}
	}
	if _, err := l.resolve(login(1)); !errors.Is(err, sdk.ErrRevoked) || len(l.newer)+len(l.older) > 2*maxLogins {
		t.Errorf("%v, with %d logins", err, len(l.newer)+len(l.older))
	}
}
