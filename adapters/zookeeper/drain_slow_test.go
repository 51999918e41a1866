//go:build slow

package zookeeper_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

func TestShedSendsACrowdAwayGraduallyAndStillServes(t *testing.T) {
	for clients, takes := range map[int64]time.Duration{100: 0, 350: time.Second, 1350: 4 * time.Second} {
		t.Run(fmt.Sprint(clients), func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				node, _ := open(t, core.Config{})
				listener := simtest.Listen(t)
				server := zookeeper.New(zookeeper.Config{Listener: listener, MaxPerAddress: -1, Logger: slog.New(slog.DiscardHandler)})
				var running sync.WaitGroup
				defer running.Wait()
				ctx, stop := context.WithCancel(t.Context())
				defer stop()
				running.Go(func() { _ = server.Serve(ctx, node) })
				connect := func() *client {
					c := dial(t, listener.Addr().String())
					_ = c.socket.SetDeadline(time.Now().Add(time.Hour))
					c.shake(&wire.ConnectRequest{TimeoutMillis: 40_000})
					return c
				}
				var goodbyes atomic.Int64
				for range clients {
					c := connect()
					running.Go(func() {
						defer c.socket.Close()
						last, _ := io.ReadAll(c.socket)
						if string(last) == wire.Goodbye {
							goodbyes.Add(1)
						}
					})
				}
				expectGoodbyes := func(want int64) {
					t.Helper()
					synctest.Wait()
					if goodbyes.Load() != want {
						t.Errorf("%d clients were sent away, want %d", goodbyes.Load(), want)
					}
				}

				began, took := time.Now(), make(chan time.Duration, 1)
				running.Go(func() { server.Shed(ctx); took <- time.Since(began) })
				time.Sleep(takes/2 - time.Millisecond)
				expectGoodbyes((clients - 100) / 2)
				late := connect()
				got := <-took
				if got != takes {
					t.Errorf("it has taken %v, want %v", got, takes)
				}
				expectGoodbyes(clients - 100)
				late.create("/served", sdk.ModeEphemeral)
			})
		})
	}
}
