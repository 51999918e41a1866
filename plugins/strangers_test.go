package plugins

import (
	"errors"
	"testing"

	"github.com/grove-coordination/grove/sdk"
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
