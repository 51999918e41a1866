package http_test

import (
	"testing"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/simtest"
)

// Anybody may have added a user of etcd's keys, so it logs in only where strangers are served too.
func TestUserOfKeysIsNoRequiredLogin(t *testing.T) {
	for _, test := range []struct {
		coreRequires bool
		require      []string
		status       int
	}{{false, nil, 200}, {false, []string{"sasl"}, 401}, {true, []string{"digest"}, 401}} {
		simtest.Run(t, func(t *testing.T) {
			node := open(t, core.Config{LoginRequired: test.coreRequires})
			password, _ := access.HashPassword("app", "secret", false)
			by := sdk.Operator{Identities: []sdk.Identity{sdk.Super, access.KeysFrontend("/etcd")}}
			if _, err := node.Access(t.Context(), by, access.Request{Do: access.AddAccount, Keys: "/etcd", Name: "etcd/app", Password: password}); err != nil {
				t.Fatal(err)
			}
			app := serve(t, node, http.Config{Require: test.require}).as("etcd/app", "secret")
			if got := app.send("GET", "/v1/node?path=/", ""); got.status != test.status {
				t.Errorf("%+v: %+v", test, got)
			}
		})
	}
}
