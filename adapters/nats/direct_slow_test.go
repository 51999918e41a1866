//go:build slow

package nats

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/sdk"
)

// awaitDirect returns the member that publishes while the shared stream rests on all that run.
func (c *cell) awaitDirect() (i int) {
	c.t.Helper()
	until(c.t, "a member publishes without the stream", func() bool {
		i = slices.IndexFunc(c.adapters[:], func(a *adapter) bool { return a != nil && a.direct.Load() })
		return i >= 0 && !slices.ContainsFunc(c.adapters[:], func(a *adapter) bool { return a != nil && a.serving.Load() == nil })
	})
	if !c.adapters[i].activator.StreamRests() {
		c.t.Fatal("the shared stream is awake")
	}
	return i
}

// listenAtAll connects a plain subscriber to each member.
func (c *cell) listenAtAll() (heard []func(int) []string) {
	for i := range c.adapters {
		heard = append(heard, listen(c.t, c.url(i)))
	}
	return heard
}

// The stream wakes under writes. Each subscriber, a queue group across the members and the stream get each change once.
func TestClusterHandsItsPlainSubscribersToTheStream(t *testing.T) {
	t.Parallel()
	c := openCell(t)
	for i := range c.adapters {
		c.rest(i)
	}
	heard, queue := c.listenAtAll(), make(chan *nats.Msg, 100_000)
	for i := range c.adapters {
		if _, err := jsAt(t, c.url(i)).Conn().ChanQueueSubscribe("grove.>", "workers", queue); err != nil {
			t.Fatal(err)
		}
	}
	other := (c.awaitDirect() + 1) % 3
	c.write("a", 5)
	want := written("a", 0, 5)
	var asking sync.WaitGroup
	asking.Go(func() { durable(t, c.url(other), "all") })
	for round := 0; c.adapters[other].resting.Load(); round++ {
		prefix := fmt.Sprint("b", round, "-")
		c.write(prefix, 20)
		want = append(want, written(prefix, 0, 20)...)
	}
	asking.Wait()
	c.write("c", 5)
	want = append(want, written("c", 0, 5)...)
	for i := range heard {
		same(t, fmt.Sprint("subscriber ", i), heard[i](len(want)), want)
	}
	js := jsAt(t, c.url(0))
	until(t, "the group and the stream have all", func() bool { return len(queue) >= len(want) && stored(js) > 0 && len(messages(t, js)) >= len(want) })
	var inStream, inGroup []string
	for _, msg := range messages(t, js) {
		inStream = append(inStream, msg.Subject())
	}
	for len(queue) > 0 {
		inGroup = append(inGroup, (<-queue).Subject)
	}
	same(t, "the stream", inStream, want)
	same(t, "the queue group", slices.Sorted(slices.Values(inGroup)), slices.Sorted(slices.Values(want)))
}

// hanging is a host whose feeds deliver nothing once it is told so.
type hanging struct {
	partOf
	hangs *atomic.Bool
}

func (h hanging) Follow(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
	feed, err := h.partOf.Follow(ctx, want)
	return hangingFeed{feed, h.hangs}, err
}

type hangingFeed struct {
	sdk.Feed
	hangs *atomic.Bool
}

func (f hangingFeed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	n, err := f.Feed.Next(ctx, dst)
	for f.hangs.Load() && ctx.Err() == nil {
		<-time.After(10 * time.Millisecond)
	}
	return n, err
}

// Another member continues where the publisher has failed, and the stream can then wake without that one.
func TestAnotherMemberPublishesWhileTheStreamRests(t *testing.T) {
	t.Parallel()
	for _, fault := range []string{"stop", "kill", "hang"} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			c := openCell(t)
			var hangs [3]atomic.Bool
			for i := range c.adapters {
				settings := map[string]any{"relay": c.relays[i].Setting(), "form": true, "rest": true, "store_dir": c.stores[i], "listen": ReserveAddress(t)}
				c.adapters[i] = run(t, configured(t, settings), hanging{partOf{c.host(i), &c.size}, &hangs[i]})
			}
			heard := c.listenAtAll()
			failed := c.awaitDirect()
			othersHear := func(prefix string) {
				c.write(prefix, 3)
				same(t, prefix, heard[(failed+1)%3](3), written(prefix, 0, 3))
				same(t, prefix, heard[(failed+2)%3](3), written(prefix, 0, 3))
			}
			othersHear("a")
			switch fault {
			case "hang":
				hangs[failed].Store(true)
			case "kill":
				if err := c.relays[failed].Close(); err != nil {
					t.Fatal(err)
				}
				fallthrough
			default:
				c.stop(failed)
			}
			othersHear("b")
			hangs[failed].Store(false)
			c.awaitDirect()
			began := time.Now()
			_, consumer := durable(t, c.url((failed+1)%3), "all")
			same(t, "the consumer", take(t, consumer, 6), slices.Concat(written("a", 0, 3), written("b", 0, 3)))
			t.Log("the first consumer has waited", time.Since(began))
			othersHear("c")
		})
	}
}

// A single server whose stream rests grows to three, and the stream rests on.
func TestStreamRestsWhileTheClusterGrows(t *testing.T) {
	t.Parallel()
	c := openCell(t)
	c.size.Store(1)
	c.rest(0)
	listen(t, c.url(0))
	c.awaitDirect()
	c.size.Store(3)
	c.rest(1)
	c.rest(2)
	until(t, "the first server has joined", func() bool { return c.joined(0) })
	heard := listen(t, c.url(c.awaitDirect()))
	c.write("a", 3)
	same(t, "with three", heard(3), written("a", 0, 3))
}

func TestSubscriberAtAnotherMemberWakesTheDirectPublisher(t *testing.T) {
	t.Parallel()
	c := openCell(t)
	for i := range c.adapters {
		c.rest(i)
	}
	jsAt(t, c.url(0)) // a login without a subscription
	i := c.awaitDirect()
	c.write("unwanted", 20)
	heard := make(chan *nats.Msg, 1)
	_, err := jsAt(t, c.url((i+1)%3)).Conn().ChanSubscribe("grove.*.a0", heard)
	if err != nil {
		t.Fatal(err)
	}
	global := c.adapters[i].serving.Load().server.NATS.GlobalAccount()
	until(t, "the route has brought the subscription", func() bool { return global.SubscriptionInterest("grove.created.a0") })
	c.write("a", 1)
	until(t, "the subscriber hears the change", func() bool { return len(heard) > 0 })
}
