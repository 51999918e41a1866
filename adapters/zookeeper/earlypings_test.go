package zookeeper_test

import (
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/simtest"
	"github.com/grove-coordination/grove/sdk/wire"
)

func TestPingsOvertakeRequestsThatAreHeldUp(t *testing.T) {
	const timeout = 6 * time.Second
	large := sdk.Op{Kind: sdk.OpSetData, Path: "/lock", Data: make([]byte, 100<<10), Version: -1}
	for name, story := range map[string]struct {
		node     core.Config
		requests []sdk.Op
	}{
		"throttled": {core.Config{MaxWriteRate: 1}, repeat(20, large)},
		"password": {
			core.Config{FileUser: func(string, string) []sdk.Identity { return saslBob }, Logins: interlude(func() { <-time.After(3 * timeout) })},
			[]sdk.Op{{Kind: sdk.OpAuth, Scheme: sdk.SchemeAccount, Data: []byte("bob:secret")}, large},
		},
	} {
		t.Run(name, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				c := dial(t, serving(t, story.node, zookeeper.Config{}))
				_ = c.socket.SetDeadline(time.Now().Add(time.Hour))
				c.shake(&wire.ConnectRequest{TimeoutMillis: int32(timeout.Milliseconds())})
				c.create("/lock", sdk.ModeEphemeral)
				for i, op := range story.requests {
					c.ask(int32(i+1), op)
				}
				next, pings := int32(1), 0
				for ; int(next) <= len(story.requests); pings++ {
					time.Sleep(timeout / 3)
					sent := time.Now()
					c.ask(wire.XidPing, sdk.Op{Kind: sdk.OpPing})
					for h, _ := c.answer(); h.Xid != wire.XidPing; h, _ = c.answer() {
						if h.Xid != next || h.Code != sdk.OK {
							t.Fatalf("got %+v, want the reply to %d", h, next)
						}
						next++
					}
					if took := time.Since(sent); took > timeout/6 {
						t.Fatalf("a ping has taken %v", took)
					}
				}
				if pings < 5 {
					t.Errorf("the requests were held up for only %d pings", pings)
				}
				c.ask(99, sdk.Op{Kind: sdk.OpExists, Path: "/lock"})
				c.expectAnswer(99, sdk.OK) // and no second reply to a ping
			})
		})
	}
}
