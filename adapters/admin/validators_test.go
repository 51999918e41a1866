package admin_test

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/admin"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// filtered is a host that gives each account only the node with its name.
type filtered struct{ *record }

func (filtered) FollowAs(_ context.Context, who []sdk.Identity, _ sdk.Following) (sdk.Feed, error) {
	own := sdk.Transaction{Zxid: 1, Changes: []sdk.Change{{Kind: sdk.Created, Path: "/" + who[0].ID}}}
	return &place{record: &record{list: []sdk.Transaction{own}}}, nil
}

func (filtered) SnapshotAs(context.Context, []sdk.Identity, string) (sdk.Snapshot, error) {
	return nil, sdk.CodeUnimplemented
}

func TestRulesAndChangesDependOnTheAccount(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		url, _ := serve(t, admin.Config{
			Account: func(_ context.Context, c sdk.Credentials) ([]sdk.Identity, error) {
				if c.Secret != "secret" {
					return nil, sdk.ErrWrongLogin
				}
				return []sdk.Identity{{Scheme: sdk.SchemeSASL, ID: c.User}}, nil
			},
			Validators: func(who []sdk.Identity) any { return who },
			Replays:    func(_ context.Context, who []sdk.Identity) bool { return who[0].ID == "owner" },
		}, filtered{&record{list: []sdk.Transaction{{Zxid: 1, Changes: []sdk.Change{{Kind: sdk.Created, Path: "/all"}}}}}})
		for _, test := range []struct{ page, user, password, want string }{
			{"/validators", "owner", "secret", `"owner"`},
			{"/validators", "owner", "wrong", "is wrong"},
			{"/feed?from=0", "owner", "secret", `"/owner"`},
			{"/feed?from=0", "owner", "wrong", "log in"},
			{"/feed?from=0", "other", "secret", "log in"},
		} {
			r := http.Request{Header: http.Header{}}
			r.SetBasicAuth(test.user, test.password)
			if _, body := ask(t, http.MethodGet, url+test.page, r.Header); !strings.Contains(body, test.want) {
				t.Errorf("%+v: %s", test, body)
			}
		}
	})
}

func TestForeignBearerTokenCountsOnlyWithAProvider(t *testing.T) {
	for _, provider := range []bool{false, true} {
		simtest.Run(t, func(t *testing.T) {
			url, _ := serve(t, admin.Config{
				Account:      func(context.Context, sdk.Credentials) ([]sdk.Identity, error) { return nil, sdk.ErrWrongLogin },
				HasProviders: func() bool { return provider },
				Validators:   func([]sdk.Identity) any { return "the rules" },
			}, host{status: serving})
			_, body := ask(t, http.MethodGet, url+"/validators", http.Header{"Authorization": {"Bearer of.a.proxy"}})
			if strings.Contains(body, "is wrong") != provider {
				t.Errorf("with a provider: %v: %s", provider, body)
			}
		})
	}
}
