package plugins

import (
	"context"
	"errors"
	"testing"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

var (
	address  = sdk.Identity{Scheme: "ip", ID: "127.0.0.1"}
	invented = sdk.Identity{Scheme: sdk.SchemeDigest, ID: "eve:hash"}
	readRoot = sdk.Op{Kind: sdk.OpGetData, Path: "/"}
)

func TestRequiredLoginStopsStrangersEverywhere(t *testing.T) {
	withServer(t, true, func(t *testing.T, r *team) {
		host := r.plugin("feed", "read", "write", "as:ip", "as:x509", "leader")
		for _, stranger := range [][]sdk.Identity{nil, {sdk.Anyone}, {address}} {
			r.expectEverywhere(host, stranger, sdk.CodeAuthRequired)
		}
		for _, known := range [][]sdk.Identity{r.logIn(host, "alice", "secret"), r.logIn(host, "fred", "old"), {{Scheme: "x509", ID: "CN=ann"}}} {
			r.expectEverywhere(host, known, nil)
		}
		ctx := t.Context()
		_, write := r.do(host, nil, createOp("/a"))
		_, claimed := host.FollowAs(ctx, []sdk.Identity{fileUser, invented}, sdk.Following{})
		_, keys := host.ReadKeys(ctx, "/etcd", 0, &sdk.KeyTxn{})
		_, events := host.KeyEvents(ctx, "/etcd", sdk.KeySpan{}, 0)
		_, status := host.KeyStatus(ctx, "/etcd")
		for i, err := range []error{write, claimed, keys, events, status, host.MoveLeader(ctx, sdk.Operator{}, "n1")} {
			if !errors.Is(err, sdk.CodeAuthRequired) {
				t.Errorf("call %d gives %v", i, err)
			}
		}
	})
}

// A login counts for the operations after it, also for those that were sent before its reply came.
func TestSessionLogsInAtServerThatRequiresIt(t *testing.T) {
	withServer(t, true, func(t *testing.T, r *team) {
		for _, test := range []struct {
			scheme, secret string
			digestCounts   bool
			want           sdk.Code
		}{
			{sdk.SchemeAccount, "alice:secret", false, sdk.OK},
			{sdk.SchemeAccount, "fred:old", false, sdk.OK},
			{sdk.SchemeDigest, "alice:secret", false, sdk.OK},
			{sdk.SchemeDigest, "eve:any", true, sdk.OK},
			{sdk.SchemeDigest, "eve:any", false, sdk.CodeAuthRequired},
			{sdk.SchemeDigest, "alice:guess", false, sdk.CodeAuthRequired},
			{sdk.SchemeAccount, "alice:guess", true, sdk.CodeAuthRequired},
			{"ip", "127.0.0.1", true, sdk.CodeAuthRequired},
		} {
			host := r.plugin("read")
			host.strangers.digest = test.digestCounts
			session, err := host.Open(t.Context(), sdk.Login{})
			if err != nil {
				t.Fatal(err)
			}
			caller := sdk.NewCaller(session)
			replies, err := caller.CallAll(t.Context(), readRoot, sdk.Op{Kind: sdk.OpAuth, Scheme: test.scheme, Data: []byte(test.secret)}, readRoot)
			if err != nil || replies[0].Code != sdk.CodeAuthRequired || replies[2].Code != test.want {
				t.Errorf("%+v: %+v, %v", test, replies, err)
			}
			_ = caller.Close(t.Context())
		}
	})
}

func TestPluginActsForItselfAtServerThatRequiresLogin(t *testing.T) {
	withServer(t, true, func(t *testing.T, r *team) {
		r.expectEverywhere(r.plugin("feed", "read", "as:world:anyone"), nil, nil)
		r.expectEverywhere(r.plugin("feed", "read", "as:digest:eve:hash"), []sdk.Identity{invented}, nil)
		host := r.plugin("feed", "as:frontend:door", "as:keys")
		feed, err := host.Follow(t.Context(), sdk.Following{})
		if err != nil {
			t.Fatal(err)
		}
		defer feed.Close()
		snapshot, err := host.Snapshot(t.Context(), "/")
		if err != nil {
			t.Fatal(err)
		}
		defer snapshot.Close()
		if _, err := r.do(host, []sdk.Identity{{Scheme: sdk.SchemeFrontend, ID: "door"}}, sdk.Op{Kind: sdk.OpGetACL, Path: "/"}); err != nil {
			t.Errorf("its own session: %v", err)
		}
		if _, err := host.KeyStatus(t.Context(), "/etcd"); errors.Is(err, sdk.CodeAuthRequired) {
			t.Errorf("keys: %v", err)
		}
	})
}

// wrappingHost hides all optional methods of its sessions, as the host of a real server does.
type wrappingHost struct{ *core.Node }

func (h wrappingHost) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	session, err := h.Node.Open(ctx, login)
	return struct{ sdk.Session }{session}, err
}

// The server refuses a stranger, and a login within the session counts.
func TestLoginCountsBehindAWrapper(t *testing.T) {
	withServer(t, true, func(t *testing.T, r *team) {
		session, err := Limit(wrappingHost{r.node}, grant(t, "read")).Open(t.Context(), sdk.Login{})
		if err != nil {
			t.Fatal(err)
		}
		caller := sdk.NewCaller(session)
		defer caller.Close(t.Context())
		login := sdk.Op{Kind: sdk.OpAuth, Scheme: sdk.SchemeAccount, Data: []byte("alice:secret")}
		replies, err := caller.CallAll(t.Context(), readRoot, login, readRoot)
		if err != nil || replies[0].Code != sdk.CodeAuthRequired || replies[2].Code != sdk.OK {
			t.Errorf("%+v, %v", replies, err)
		}
	})
}

func TestRevokedCredentialAloneIsNoLogin(t *testing.T) {
	withServer(t, true, func(t *testing.T, r *team) {
		host := r.plugin("feed", "read")
		credential := r.logIn(host, "fred", "old")[1:]
		r.node.Revoke([]sdk.Identity{fileUser})
		r.expectEverywhere(host, credential, sdk.ErrRevoked)
	})
}

// ownUsers is a program that embeds the core, checks passwords itself, and gives no credential.
type ownUsers struct{ *core.Node }

func (ownUsers) LogIn(context.Context, sdk.Credentials) ([]sdk.Identity, error) {
	return []sdk.Identity{fileUser}, nil
}

func TestLoginThatTheEmbeddingProgramChecksCountsUntilItIsRevoked(t *testing.T) {
	withServer(t, true, func(t *testing.T, r *team) {
		host := Limit(ownUsers{r.node}, grant(t, "read"))
		expect := func(when string, who []sdk.Identity, want error) {
			t.Helper()
			if _, err := r.do(host, who, readRoot); !errors.Is(err, want) {
				t.Errorf("%s: %v, want %v", when, err, want)
			}
		}
		first := r.logIn(host, "fred", "any")
		expect("after the login", first, nil)
		expect("the name alone", []sdk.Identity{fileUser}, sdk.CodeNoAuth)
		r.node.Revoke([]sdk.Identity{fileUser})
		expect("after the revocation", first, sdk.ErrRevoked)
		expect("after another login", r.logIn(host, "fred", "any"), nil)
		expect("the first login, after another", first, sdk.ErrRevoked)
	})
}

// Anybody may have added a user of keys, so neither a plugin's name nor its wish lets one in.
func TestPluginCannotAdmitUsersOfKeys(t *testing.T) {
	withTeam(t, func(t *testing.T, r *team) {
		password, _ := access.HashPassword("app", "secret", false)
		by := sdk.Operator{Identities: []sdk.Identity{sdk.Super, access.KeysFrontend("/etcd")}}
		if _, err := r.node.Access(t.Context(), by, access.Request{Do: access.AddAccount, Keys: "/etcd", Name: "etcd/app", Password: password}); err != nil {
			t.Fatal(err)
		}
		given := sdk.Credentials{User: "etcd/app", Secret: "secret", AnyKeyUser: true}
		if _, err := r.node.LogIn(t.Context(), given); err != nil {
			t.Fatal(err)
		}
		host := newLimited(r.node, "http", Grant{}, feedPace{})
		_, direct := host.LogIn(t.Context(), given)
		caller := sdk.NewReopeningCaller(host, sdk.Login{AnyKeyUser: true})
		defer caller.Close()
		_, inSession := caller.Do(t.Context(), sdk.Op{Kind: sdk.OpAuth, Scheme: sdk.SchemeAccount, Data: []byte("etcd/app:secret")})
		if !errors.Is(direct, sdk.ErrWrongLogin) || !errors.Is(inSession, sdk.CodeAuthFailed) {
			t.Errorf("%v; %v", direct, inSession)
		}
	})
}

func TestLinkedAddressCountsOnlyAtAPluginThatMayPassItOn(t *testing.T) {
	withServer(t, true, func(t *testing.T, r *team) {
		r.manage(access.Request{Do: access.AddAccount, Name: "app", Identities: []sdk.Identity{address}})
		host, other, who := r.plugin("feed", "read", "as:ip"), r.plugin("feed", "read"), []sdk.Identity{address}
		r.expectEverywhere(host, who, nil)
		if linked, err := sdk.LinkedLogin(t.Context(), other, address); linked != nil || err != nil {
			t.Errorf("a plugin without as:ip gets %v, %v", linked, err)
		}
		if _, err := other.FollowAs(t.Context(), who, sdk.Following{}); !errors.Is(err, sdk.CodeAuthRequired) {
			t.Errorf("its feed gives %v", err)
		}
		feed, err := host.FollowAs(t.Context(), who, sdk.Following{})
		if err != nil {
			t.Fatal(err)
		}
		defer feed.Close()
		r.manage(access.Request{Do: access.ChangeAccount, Name: "app", RemoveIdentities: who})
		if _, err := feed.Next(t.Context(), make([]sdk.Transaction, 1)); !errors.Is(err, sdk.ErrRevoked) {
			t.Errorf("after the link has ended, the feed gives %v", err)
		}
		r.expectEverywhere(host, who, sdk.CodeAuthRequired)
	})
}
