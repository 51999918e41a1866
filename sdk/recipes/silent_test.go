package recipes_test

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/replica/simnet"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/recipes"
)

const usualTimeout = 10 * time.Second

func (e *ensemble) lock(c *client.Client) *recipes.Hold {
	return got(lockIn(recipes.Curator)(e.Context(), c, fmt.Sprint("/lock", c.SessionID())))(e.T)
}

// requireKept outwaits a session timeout. No hold may come so near to its end that "grove lock" would send SIGTERM.
func (e *ensemble) requireKept(timeout time.Duration, holds ...*recipes.Hold) {
	e.Helper()
	for began := time.Now(); time.Since(began) < timeout*3/2; wait(timeout / 200) {
		for _, hold := range holds {
			if err, left := hold.Check(), hold.Remaining(); err != nil || left < timeout/5 {
				e.Fatalf("after %v, %s has %v left: %v", time.Since(began), hold.Node(), left, err)
			}
		}
	}
}

// requireNoReconnect runs a story in which the client must keep its connection.
func (e *ensemble) requireNoReconnect(c *client.Client, story func()) {
	e.Helper()
	_, changed := c.State()
	story()
	select {
	case <-changed:
		e.Error("the client has left its server")
	default:
	}
}

func TestHoldsOutliveASilentMember(t *testing.T) {
	for name, story := range map[string]struct {
		size, member int
		fail         func(*ensemble)
	}{
		"follower":        {3, 1, func(e *ensemble) { e.silence(1) }},
		"leader":          {3, 0, func(e *ensemble) { e.silence(0) }},
		"member's leader": {3, 1, func(e *ensemble) { e.silence(0) }},
		"two of five":     {5, 1, func(e *ensemble) { e.silence(1, 2) }},
		"partition":       {3, 1, func(e *ensemble) { e.isolate(1) }},
	} {
		for _, timeout := range []time.Duration{4 * time.Second, usualTimeout, 40 * time.Second} {
			t.Run(fmt.Sprint(name, " ", timeout), func(t *testing.T) {
				withEnsemble(t, story.size, func(e *ensemble) {
					var holds []*recipes.Hold
					for i, acquire := range []acquirer{lockIn(recipes.Curator), leaseIn(recipes.Curator), asReader, asWriter, asLeader, asMember} {
						c := e.open(story.member, timeout)
						if i%2 == 0 { // the next member asks the silent member which events the client has read
							got(c.Watch(e.Context(), "/", sdk.WatchRecursive))(e.T)
						}
						holds = append(holds, got(acquire(e.Context(), c, fmt.Sprint("/", i)))(e.T))
						wait(timeout / 17)
					}
					story.fail(e)
					e.requireKept(timeout, holds...)
				})
			})
		}
	}
}

func TestInstanceAndWaiterOutliveASilentMember(t *testing.T) {
	withEnsemble(t, 3, func(e *ensemble) {
		ctx, observer, waiter := e.Context(), e.open(0, usualTimeout), e.open(1, usualTimeout)
		registry := recipes.Registry{Client: e.open(1, usualTimeout), Path: "/services"}
		begin(func() error { return registry.Announce(ctx, recipes.Instance{Service: "web", ID: "a"}) })
		first := got(asLeader(ctx, observer, "/leader"))(e.T)
		elected := begin(func() error { _, err := asLeader(ctx, waiter, "/leader"); return err })
		wait(time.Second)
		_, _, instance, err := observer.GetW(ctx, "/services/web/a")
		must(e.T, err)
		e.silence(1)
		must(e.T, first.Release(ctx))
		must(e.T, <-elected)
		select {
		case event := <-instance.Event():
			e.Errorf("the instance has changed: %v", event)
		case <-time.After(usualTimeout):
		}
	})
}

// The load balancer sends the first health check and the first attempt to resume the session to the silent member.
func TestLockOutlivesASilentMemberBehindALoadBalancer(t *testing.T) {
	withEnsemble(t, 3, func(e *ensemble) {
		hold := e.lock(e.openBalanced(1, 1, 2, 1, 1, 0))
		e.silence(1)
		e.requireKept(usualTimeout, hold)
	})
}

func TestEventsDoNotHideThatRequestsAreDropped(t *testing.T) {
	withEnsemble(t, 3, func(e *ensemble) {
		c, writer := e.open(1, usualTimeout), e.open(0, usualTimeout)
		hold := e.lock(c)
		got(c.Watch(e.Context(), "/", sdk.WatchRecursive))(e.T)
		e.clients.CutOneWay("app", e.names[1])
		for i := range 20 {
			got(writer.Create(e.Context(), fmt.Sprint("/", i), nil, 0, nil))(e.T)
			wait(usualTimeout / 20)
		}
		must(e.T, hold.Check())
	})
}

func TestHolderStaysWhileAllServersStall(t *testing.T) {
	for _, size := range []int{1, 3} {
		withEnsemble(t, size, func(e *ensemble) {
			c := e.open(0, usualTimeout)
			hold := e.lock(c)
			e.requireNoReconnect(c, func() {
				e.clients.Pause("app")
				time.AfterFunc(usualTimeout*6/10, e.clients.Heal)
				got(c.Create(e.Context(), "/late", nil, 0, nil))(e.T)
				wait(usualTimeout)
			})
			must(e.T, hold.Check())
		})
	}
}

func TestHolderStaysForALargeReplyOnASlowLink(t *testing.T) {
	withEnsemble(t, 3, func(e *ensemble) {
		c := e.open(1, usualTimeout)
		e.lock(c)
		got(c.Create(e.Context(), "/large", make([]byte, 1_000_000), 0, nil))(e.T)
		e.clients.Limit("app", 200_000)
		_, _, err := c.Get(e.Context(), "/large")
		if err != nil || e.dials.Load() > 0 {
			e.Errorf("%d new connections: %v", e.dials.Load(), err)
		}
	})
}

func TestHoldEndsOnTimeWhenNoMemberAnswers(t *testing.T) {
	withEnsemble(t, 3, func(e *ensemble) {
		hold := e.lock(e.open(1, usualTimeout))
		e.isolate(0) // the members still answer health checks
		e.isolate(1)
		e.clients.Cut("app", e.names[1])
		wait(usualTimeout*2/3 + moment)
		if hold.Context().Err() == nil {
			e.Error("the hold continues")
		}
	})
}

// The health check of the silent member stays in Config.Dial, as in net.Dial. The client must reconnect without that call.
func TestSessionOutlivesASilentMemberIfDialIgnoresItsContext(t *testing.T) {
	withEnsemble(t, 3, func(e *ensemble) {
		var silent atomic.Bool
		servers := []string{simnet.Addr(e.names[0]), simnet.Addr(e.names[1])}
		c := e.dial(client.Config{Servers: servers, Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			if silent.Load() == (address == servers[0]) {
				return e.host.DialContext(ctx, network, address)
			}
			if silent.Load() {
				wait(2 * usualTimeout)
			}
			return nil, net.ErrClosed
		}})
		e.lock(c)
		silent.Store(true)
		e.silence(1)
		wait(3 * usualTimeout)
		if state, _ := c.State(); state != client.StateConnected {
			e.Errorf("the client is %v", state)
		}
	})
}
