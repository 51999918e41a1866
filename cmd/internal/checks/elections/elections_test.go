package elections

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	grovehttp "github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/core/coretest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/plugin"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

var quiet = slog.New(slog.DiscardHandler)

// frontends start a frontend and a client. They return a function that sets /n if it has a version.
var frontends = map[string]func(ctx context.Context, t *testing.T, host sdk.Host) func(version int32) error{
	"ZooKeeper": func(ctx context.Context, t *testing.T, host sdk.Host) func(int32) error {
		port := simtest.Listen(t)
		go func() { _ = zookeeper.New(zookeeper.Config{Listener: port, Logger: quiet}).Serve(ctx, host) }()
		c, err := client.Dial(ctx, client.Config{Servers: []string{port.Addr().String()}, Dial: simtest.NetworkOf(t).DialContext})
		check(t, err)
		context.AfterFunc(ctx, func() { _ = c.Close() })
		return func(version int32) error {
			_, err := c.Set(ctx, "/n", nil, version)
			return err
		}
	},
	"HTTP": func(ctx context.Context, t *testing.T, host sdk.Host) func(int32) error {
		port, transport := simtest.Listen(t), &http.Transport{DialContext: simtest.NetworkOf(t).DialContext, DisableKeepAlives: true}
		go func() { _ = grovehttp.New(grovehttp.Config{Listener: port, Logger: quiet}).Serve(ctx, host) }()
		return func(version int32) error {
			body := strings.NewReader(fmt.Sprintf(`{"path": "/n", "data": "", "version": %d}`, version))
			request, _ := http.NewRequestWithContext(ctx, http.MethodPut, "http://"+port.Addr().String()+"/v1/node", body)
			request.Header.Set("Content-Type", "application/json")
			response, err := transport.RoundTrip(request)
			if err != nil {
				return err
			}
			defer response.Body.Close()
			if response.StatusCode != http.StatusOK {
				return fmt.Errorf("status %s", response.Status)
			}
			return nil
		}
	},
	"plugin": func(ctx context.Context, t *testing.T, host sdk.Host) func(int32) error {
		near, far := net.Pipe()
		go func() { _ = plugin.ServeHost(ctx, far, far, host) }()
		context.AfterFunc(ctx, func() { _ = near.Close() })
		session, err := plugin.ConnectHost(near, near).Open(ctx, sdk.Login{})
		check(t, err)
		caller := sdk.NewCaller(session)
		return func(version int32) error {
			_, err := caller.Do(ctx, sdk.Op{Kind: sdk.OpSetData, Path: "/n", Version: version})
			return err
		}
	},
}

// A client of a follower always has a write in flight, and the leader crashes. Each write succeeds once, and a watcher
// there gets each change.
func TestNoClientOfAFollowerNoticesTheLeadersDeath(t *testing.T) {
	for name, connect := range frontends {
		t.Run(name, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				c := coretest.Open(t, 1, 3)
				defer c.Close()
				defer time.Sleep(10 * time.Second) // for the frontend and the client to end
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				check(t, c.Serve(ctx))
				leader := leaderOf(t, c)
				follower := (leader + 1) % 3
				c.Slow(c.Name(follower), 20*time.Millisecond)
				events, set := watch(ctx, t, c.Node(follower)), connect(ctx, t, c.Node(follower))

				const writes = 40
				var crash sync.WaitGroup
				defer crash.Wait()
				for version := range int32(writes) {
					if version == writes/2 {
						crash.Go(func() {
							time.Sleep(time.Millisecond)
							c.Crash(leader)
						})
					}
					check(t, set(version))
				}
				time.Sleep(time.Second)
				if events.Load() != writes || leaderOf(t, c) == leader {
					t.Errorf("the watcher has %d of %d events, and %s leads", events.Load(), writes, c.Name(leaderOf(t, c)))
				}
			})
		})
	}
}

// watch creates /n, and counts its changes on one connection.
func watch(ctx context.Context, t *testing.T, host sdk.Host) *atomic.Int32 {
	session, err := host.Open(ctx, sdk.Login{Timeout: 10 * time.Second})
	check(t, err)
	caller, events := sdk.NewCaller(session), new(atomic.Int32)
	_, err = caller.CallAll(ctx, sdk.Op{Kind: sdk.OpCreate, Path: "/n", ACL: sdk.OpenACL()},
		sdk.Op{Kind: sdk.OpAddWatch, Path: "/n", Type: sdk.WatchPersistent})
	check(t, err)
	go func() {
		for {
			select {
			case <-caller.Events():
				events.Add(1)
			case <-caller.Done():
				return
			}
		}
	}()
	return events
}

func leaderOf(t *testing.T, c *coretest.Cluster) int {
	for _, i := range c.Running() {
		status, err := c.Node(i).Status(t.Context())
		if err == nil && status.Role == sdk.RoleLeader {
			return i
		}
	}
	t.Fatal("no member leads")
	return 0
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
