package zookeeper_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/simtest"
)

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
