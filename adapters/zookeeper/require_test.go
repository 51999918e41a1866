package zookeeper_test

import (
	"context"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/simtest"
)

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
