package plugins

import (
	"errors"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// An author begins without any grant, and adds what each refusal names until the operation passes.
func TestTheGrantThatARefusalNamesHelps(t *testing.T) {
	for kind := sdk.OpCloseSession; kind < 1<<11; kind++ {
		for _, op := range []sdk.Op{
			{Path: "/a/b"}, {Path: "/"}, {Path: "/n-", Mode: sdk.ModePersistentSequential}, {Path: "/a", Lease: 7, Type: sdk.WatchRecursive},
		} {
			op.Kind, op.Ops = kind, []sdk.Op{{Kind: sdk.OpCheck, Path: "/a"}, {Kind: sdk.OpDelete, Path: "/b"}}
			var words []string
			for g := (Grant{}); g.op(&op) == sdk.CodeNoAuth; g = grant(t, words...) {
				word, _, _ := strings.Cut(strings.TrimPrefix(g.explain(&op), "the frontend lacks the grant "), ";")
				if words = append(words, word); len(words) > 4 {
					t.Fatalf("%v %s is still refused with %q", kind, op.Path, words)
				}
			}
		}
	}
}

// The owner of a space uses a frontend whose grant covers only a part of it.
func TestRefusalsNameTheirCauseAndRemedy(t *testing.T) {
	withServer(t, true, func(t *testing.T, r *team) {
		ctx, host := t.Context(), r.plugin("read:/team/app/**", "write:/team/app/**", "write:/bank/**")
		r.manage(access.Request{Do: access.AddSpace, Name: "bank", Path: "/bank"})
		host.explains = true
		session := sdk.NewReopeningCaller(host, sdk.Login{Identities: r.logIn(host, "alice", "secret")})
		defer session.Close()
		nodes := sdk.NewNodes(session)
		fails := func(code sdk.Code, want string) func(sdk.Result, error) {
			return func(_ sdk.Result, err error) {
				t.Helper()
				if !errors.Is(err, code) || !strings.Contains(err.Error(), want) {
					t.Errorf("got %v, want %v and %q", err, code, want)
				}
			}
		}
		fails(sdk.CodeNoAuth, "get /team/x: refused: the frontend lacks the grant read:/team/x; add it")(nodes.Get(ctx, "/team/x"))
		fails(sdk.CodeNoAuth, "lacks the grant write:/team/**;")(nodes.DeleteTree(ctx, "/team"))
		fails(sdk.CodeNoAuth, `invalid path "team": must start with /`)(session.Do(ctx, sdk.Op{Kind: sdk.OpGetData, Path: "team"}))
		fails(sdk.CodeNoAuth, "no role of alice grants write on /bank/a; an owner of the space")(nodes.Put(ctx, "/bank/a", nil))
		fails(sdk.CodeNoNode, "the parent is missing")(nodes.Create(ctx, "/team/app/a/b", nil))
		fails(sdk.CodeInvalidACL, "the ACL is empty")(session.Do(ctx, sdk.Op{Kind: sdk.OpCreate, Path: "/team/app"}))
		for _, path := range []string{"/team/app", "/team/app/a"} { // the frontend may not read the parent of the first
			if _, err := nodes.Create(ctx, path, nil); err != nil {
				t.Error(err)
			}
		}
		fails(sdk.CodeNodeExists, "Put replaces")(nodes.Create(ctx, "/team/app", nil))
		_, err := host.Follow(ctx, sdk.Following{})
		fails(sdk.CodeNoAuth, "lacks the grant feed:/PATH/**;")(sdk.Result{}, err)
		_, err = host.Open(ctx, sdk.Login{Identities: []sdk.Identity{{Scheme: "sasl", ID: "bob"}}})
		fails(sdk.CodeNoAuth, "lacks the grant as:sasl;")(sdk.Result{}, err)
	})
}

func TestOnlyOtherFrontendsGetExplanations(t *testing.T) {
	for args, want := range map[string]bool{"": true, "--port 1": true, "frontend": true, "frontend nats": false, "frontend etcd -v": false} {
		if got := (Spec{Args: strings.Fields(args)}).explains(); got != want {
			t.Errorf("with the arguments %q: %v", args, got)
		}
	}
}
