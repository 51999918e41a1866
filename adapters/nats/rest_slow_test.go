//go:build slow

package nats

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	natscluster "github.com/grove-coordination/grove/adapters/nats/internal/cluster"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/sdk"
)

// rest starts the adapter of a node as "grove serve" does.
func (c *cell) rest(i int) {
	c.runWith(i, map[string]any{"relay": c.relays[i].Setting(), "form": true, "rest": true})
}

// isResting reports whether the adapter of a node says that it rests, and has stored nothing.
func (c *cell) isResting(i int) bool {
	c.t.Helper()
	conn, err := nats.Connect(c.url(i), nats.Name(embedded.ObserverName), nats.Timeout(time.Minute))
	if err != nil {
		c.t.Fatal(err)
	}
	defer conn.Close()
	var status Metrics
	until(c.t, "its own status", func() bool {
		reply, err := conn.Request("grove-service.status", nil, 5*time.Second)
		status = Metrics{}
		return err == nil && json.Unmarshal(reply.Data, &status) == nil && status.Node == c.members[i].ID
	})
	return status.Resting && !slices.ContainsFunc([]string{"jetstream", "cluster"}, func(name string) bool {
		_, err := os.Stat(filepath.Join(c.stores[i], name))
		return err == nil
	})
}

// knownServers returns how many servers that of a node tells its clients of.
func (c *cell) knownServers(i int) int {
	conn, err := nats.Connect(c.url(i), nats.Name(embedded.ObserverName), nats.Timeout(time.Minute))
	if err != nil {
		return 0
	}
	defer conn.Close()
	return len(conn.Servers())
}

// runOf returns the id that a member's server has got at its start, or "" while it does not answer. It does not wake it.
func (c *cell) runOf(i int) string {
	conn, err := nats.Connect(c.url(i), nats.Name(embedded.ObserverName), nats.Timeout(time.Minute))
	if err != nil {
		return ""
	}
	defer conn.Close()
	return conn.ConnectedServerId()
}

// listen connects a plain subscriber that never reconnects, and returns a function that gives its next n subjects.
func listen(t *testing.T, url string) func(n int) []string {
	t.Helper()
	conn, err := nats.Connect(url, nats.NoReconnect(), nats.Timeout(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	sub, err := conn.SubscribeSync("grove.>")
	if err == nil {
		err = conn.FlushTimeout(time.Minute)
	}
	if err != nil {
		t.Fatal(err)
	}
	return func(n int) (subjects []string) {
		for range n {
			msg, err := sub.NextMsg(2 * time.Minute)
			if err != nil {
				t.Fatalf("the plain subscriber, after %v: %v", subjects, err)
			}
			subjects = append(subjects, msg.Subject)
		}
		return subjects
	}
}

// caughtUp waits until a node has applied all that cell.write has written.
func (c *cell) caughtUp(i int) { c.caughtUpWith(2, i) }

// caughtUpWith waits until node i has applied all that another node has.
func (c *cell) caughtUpWith(other, i int) {
	c.t.Helper()
	var want sdk.Status
	until(c.t, "the node has caught up", func() bool {
		if !want.Serving {
			want, _ = c.host(other).Status(c.t.Context())
		}
		got, err := c.host(i).Status(c.t.Context())
		return err == nil && want.Serving && got.Serving && got.Zxid >= want.Zxid
	})
}

// The servers store nothing until one gets a JetStream request. A plain subscriber hears only later changes and keeps its
// connection, a consumer at another member finds all, and a restart does not bring the rest back.
func TestServersRestUntilTheFirstRequest(t *testing.T) {
	t.Parallel()
	for _, shape := range []struct{ members, running int }{{1, 1}, {2, 2}, {3, 3}, {3, 2}} {
		t.Run(fmt.Sprint(shape.running, " of ", shape.members), func(t *testing.T) {
			t.Parallel()
			c := openCell(t)
			c.size.Store(int32(shape.members))
			for i := range shape.running {
				c.rest(i)
			}
			c.write("a", 10)
			c.caughtUp(0)
			heard := listen(t, c.url(0))
			c.write("b", 5)
			same(t, "the first client", heard(5), written("b", 0, 5))
			for i := range shape.running {
				if !c.isResting(i) {
					t.Fatalf("server %d does not rest", i)
				}
			}
			_, consumer := durable(t, c.url(shape.running-1), "all")
			same(t, "the second", take(t, consumer, 12), slices.Concat(written("a", 0, 10), written("b", 0, 2)))
			c.write("c", 1)
			same(t, "the first client", heard(1), written("c", 0, 1))

			for i := range shape.running {
				c.stop(i)
			}
			for i := range shape.members {
				c.rest(i)
			}
			for i := range shape.members {
				until(t, fmt.Sprint("server ", i, " is awake"), func() bool {
					return c.joined(i) || shape.members == 1 && c.url(i) != "" && !c.adapters[i].resting.Load()
				})
			}
			_, consumer = durable(t, c.url(shape.members-1), "all")
			same(t, "after the restart", take(t, consumer, 3), written("b", 2, 5))
		})
	}
}

// A member is killed while all rest. The others keep their clients connected, also when JetStream starts without it.
func TestServersWakeWithoutAKilledMember(t *testing.T) {
	t.Parallel()
	c := openCell(t)
	for i := range c.adapters {
		c.rest(i)
	}
	until(t, "the routes are open", func() bool { return c.knownServers(0) == 3 && c.knownServers(1) == 3 })
	heard := listen(t, c.url(0))
	if err := c.relays[2].Close(); err != nil {
		t.Fatal(err)
	}
	c.stop(2)
	c.write("a", 3)
	same(t, "without JetStream", heard(3), written("a", 0, 3))
	_, consumer := durable(t, c.url(1), "all")
	same(t, "the consumer", take(t, consumer, 3), written("a", 0, 3))
	c.write("b", 3)
	same(t, "with JetStream", heard(3), written("b", 0, 3))
}

// A member comes while the others rest, and another one goes. No client is disconnected, and JetStream still starts.
func TestRestingServersFollowTheMembersWithoutARestart(t *testing.T) {
	t.Parallel()
	f := openFleet(t, true)
	f.prepare = func(_ string, adapter *Frontend, host sdk.Host) sdk.Host {
		adapter.settings.Rest = true
		return host
	}
	url := func(id string) (url string) {
		until(t, id+" is ready", func() bool {
			where, _ := f.adapters[id].Ready()
			url, _, _ = strings.Cut(where, " ")
			return url != ""
		})
		return url
	}
	f.play("add 123")
	heard := listen(t, url("n1"))
	writer := sdk.NewReopeningCaller(f.tree, sdk.Login{Timeout: time.Hour})
	defer writer.Close()
	for _, step := range []string{"add 4", "remove 3", "kill 3", "request"} {
		if step == "request" {
			durable(t, url("n4"), "mine")
		} else {
			f.play(step)
		}
		name := strings.ReplaceAll(step, " ", "")
		_, err := writer.Do(t.Context(), sdk.Op{Kind: sdk.OpCreate, Path: "/" + name, ACL: sdk.OpenACL()})
		f.must(err)
		same(t, step, heard(1), []string{"grove.created." + name})
		<-time.After(4 * time.Second) // the servers check their members and routes meanwhile
	}
}

// The last consumer goes while a member is down. JetStream stops only after that member has returned with its files, and
// starts again at the next request, then without another member.
func TestClusterStopsJetStreamAfterItsLastConsumer(t *testing.T) {
	t.Parallel()
	c := openCell(t)
	for i := range c.adapters {
		c.rest(i)
	}
	until(t, "the routes are open", func() bool { return c.knownServers(0) == 3 && c.knownServers(1) == 3 && c.knownServers(2) == 3 })
	c.write("a", 3)
	conn, consumer := durable(t, c.url(0), "all")
	same(t, "before", take(t, consumer, 3), written("a", 0, 3))
	until(t, "three copies", func() bool {
		info, err := consumer.Info(t.Context())
		return err == nil && c.holds(3, info.Cluster)
	})
	c.stop(2)
	js := jsAt(t, c.url(0))
	until(t, "the consumer is deleted", func() bool {
		err := js.DeleteConsumer(t.Context(), "GROVE", "all")
		return err == nil || errors.Is(err, jetstream.ErrConsumerNotFound)
	})
	conn.Close()
	before := c.runOf(0)
	<-time.After(natscluster.StopDelay + 10*time.Second)
	if !c.joined(0) || !c.joined(1) || c.runOf(0) != before {
		t.Fatal("JetStream has stopped without a member")
	}
	c.rest(2)
	<-time.After(natscluster.StopDelay)
	for i := range c.adapters {
		until(t, fmt.Sprint("server ", i, " has no files"), func() bool { return !c.joined(i) })
	}
	c.caughtUp(1)
	heard := listen(t, c.url(1))
	c.write("b", 3)
	same(t, "without JetStream", heard(3), written("b", 0, 3))
	for i := range c.adapters {
		if !c.isResting(i) {
			t.Fatalf("server %d does not rest", i)
		}
	}
	c.stop(0)
	_, consumer = durable(t, c.url(2), "next")
	same(t, "afterwards", take(t, consumer, 6), slices.Concat(written("a", 0, 3), written("b", 0, 3)))
	c.rest(0)
	until(t, "the member joins without a client", func() bool { return c.joined(0) })
	c.write("c", 1)
	same(t, "with JetStream", heard(1), written("c", 0, 1))
}

// In a cluster of three only one member has an embedded server, which serves its clients alone.
func TestOnlyEmbeddedServerRunsStandalone(t *testing.T) {
	t.Parallel()
	c := openCell(t)
	c.rest(0)
	c.write("a", 3)
	_, consumer := durable(t, c.url(0), "all")
	same(t, "alone", take(t, consumer, 3), written("a", 0, 3))
	if _, err := os.Stat(filepath.Join(c.stores[0], "cluster")); err == nil {
		t.Error("its folder says that it is in a NATS cluster")
	}
}

// migrating is the host of a cluster that follows a ZooKeeper ensemble: it has changes, and gives no session.
type migrating struct{ sdk.Host }

func (migrating) Open(context.Context, sdk.Login) (sdk.Session, error) { return nil, sdk.ErrNotServing }

func (m migrating) Status(ctx context.Context) (sdk.Status, error) {
	status, err := m.Host.Status(ctx)
	status.Serving, status.Why = false, "this cluster follows a ZooKeeper ensemble"
	return status, err
}

// During a migration two of three members make the stream without the tree.
func TestServersWakeDuringAMigration(t *testing.T) {
	t.Parallel()
	c := openCell(t)
	for i := range 2 {
		settings := map[string]any{"relay": c.relays[i].Setting(), "form": true, "rest": true, "store_dir": c.stores[i], "listen": ReserveAddress(t)}
		c.adapters[i] = run(t, configured(t, settings), migrating{c.host(i)})
	}
	c.write("a", 3)
	_, consumer := durable(t, c.url(0), "all")
	same(t, "the changes", take(t, consumer, 3), written("a", 0, 3))
}

// policies returns a consumer for each deliver policy.
func policies(prefix string, start time.Time) (configs []jetstream.ConsumerConfig) {
	for _, config := range []jetstream.ConsumerConfig{
		{DeliverPolicy: jetstream.DeliverAllPolicy}, {DeliverPolicy: jetstream.DeliverNewPolicy}, {DeliverPolicy: jetstream.DeliverLastPolicy},
		{DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: 1}, {DeliverPolicy: jetstream.DeliverByStartTimePolicy, OptStartTime: &start},
		{DeliverPolicy: jetstream.DeliverLastPerSubjectPolicy},
	} {
		config.Durable, config.FilterSubject = fmt.Sprint(prefix, int(config.DeliverPolicy)), "grove.>"
		config.MaxAckPending, config.AckWait = 1, 2*time.Second
		configs = append(configs, config)
	}
	return configs
}

// declare creates a consumer as a program does at each start. NATS refuses that if the stored settings differ.
func declare(t *testing.T, url string, config jetstream.ConsumerConfig) (consumer jetstream.Consumer) {
	t.Helper()
	conn, err := nats.Connect(url, nats.MaxReconnects(-1), nats.ReconnectWait(20*time.Millisecond), nats.Timeout(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	js, err := jetstream.New(conn)
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	until(t, "consumer "+config.Durable, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), attemptTimeout(5*time.Second, began))
		defer cancel()
		if consumer, err = js.CreateConsumer(ctx, "GROVE", config); err != nil && strings.Contains(err.Error(), "already exists") {
			t.Fatalf("consumer %s has other settings: %v", config.Durable, err)
		}
		return err == nil
	})
	return consumer
}

// Programs declare their consumers again after servers have joined, and continue at their places under every deliver
// policy. It runs alone, because a merge goes on without a member that misses the roll calls, and publishes a gap.
func TestConsumersKeepTheirSettingsAndPlaces(t *testing.T) {
	for name, owners := range map[string]int{"one server grows to three": 1, "three standalone streams merge": 3} {
		t.Run(name, func(t *testing.T) {
			c, start := openCell(t), time.Now().Add(-time.Hour).UTC().Truncate(time.Second)
			c.size.Store(int32(owners))
			consumers := map[string]jetstream.Consumer{}
			for i := range owners {
				c.run(i, owners == 1)
				for _, config := range policies(fmt.Sprint("at", i, "-"), start) {
					consumers[config.Durable] = declare(t, c.url(i), config)
				}
			}
			c.write("a", 6)
			for name, consumer := range consumers {
				if !strings.HasSuffix(name, fmt.Sprint(int(jetstream.DeliverNewPolicy))) { // that one has never had a message
					same(t, name, take(t, consumer, 2), written("a", 0, 2))
				}
			}
			for i := range owners {
				c.stop(i)
			}
			c.size.Store(3)
			for i := range c.adapters {
				c.rest(i)
			}
			for i := range c.adapters {
				until(t, fmt.Sprint("server ", i, " joined"), func() bool { return c.joined(i) })
			}
			c.write("b", 1)
			for i := range owners {
				for _, config := range policies(fmt.Sprint("at", i, "-"), start) {
					want := slices.Concat(written("a", 2, 6), written("b", 0, 1))
					if config.DeliverPolicy == jetstream.DeliverNewPolicy {
						want = slices.Concat(written("a", 0, 2), want)
					}
					same(t, config.Durable, take(t, declare(t, c.url(2-i), config), len(want)), want)
				}
			}
		})
	}
}

// A cluster shrinks below the replicas that a consumer asks for. It keeps its place when its program no longer asks.
func TestConsumerWithFixedReplicasOutlivesAMember(t *testing.T) {
	t.Parallel()
	c := openCell(t)
	for i := range c.adapters {
		c.rest(i)
	}
	config := jetstream.ConsumerConfig{Durable: "fixed", Replicas: 3, DeliverPolicy: jetstream.DeliverNewPolicy, MaxAckPending: 1, AckWait: 2 * time.Second}
	consumer := declare(t, c.url(0), config)
	c.write("a", 4)
	same(t, "with three", take(t, consumer, 2), written("a", 0, 2))
	c.size.Store(2)
	until(t, "two replicas", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		info, err := consumer.Info(ctx)
		return err == nil && c.holds(2, info.Cluster)
	})
	c.stop(2)
	conn, _ := durable(t, c.url(0), "fixed")
	js, err := jetstream.New(conn)
	config.Replicas = 0
	until(t, "the new declaration", func() bool {
		consumer, err = js.CreateOrUpdateConsumer(t.Context(), "GROVE", config)
		return err == nil
	})
	same(t, "with two", take(t, consumer, 2), written("a", 2, 4))
}

// A server with its own stream joins a NATS cluster whose stream is in use. NATS lets Grove move only some consumers back
// to their places. The others keep their settings too, and get a gap.
func TestLateConsumersGoOnOrGetAGap(t *testing.T) {
	t.Parallel()
	c, start := openCell(t), time.Now().Add(-time.Hour).UTC().Truncate(time.Second)
	c.run(2, false)
	var consumers []jetstream.Consumer
	configs := policies("late", start)[:2]
	for _, config := range configs {
		consumers = append(consumers, declare(t, c.url(2), config))
	}
	c.write("a", 4)
	for _, consumer := range consumers {
		same(t, "alone", take(t, consumer, 2), written("a", 0, 2))
	}
	c.stop(2)
	c.rest(0)
	c.rest(1)
	_, early := durable(t, c.url(0), "early")
	take(t, early, 4)
	c.rest(2)
	until(t, "the third server joined", func() bool { return c.joined(2) })
	same(t, "all", take(t, declare(t, c.url(1), configs[0]), 2), written("a", 2, 4))

	// NATS starts this one at the end of its leader's copy. That may be the new server's, with two or three changes so far.
	late := declare(t, c.url(1), configs[1])
	switch first := take(t, late, 1); first[0] {
	case "grove.created.a2":
		same(t, "new, at its place", take(t, late, 1), written("a", 3, 4))
	case "grove.created.a3":
		same(t, "new, past its place", take(t, late, 1), []string{"grove.gap"})
	default:
		same(t, "new", first, []string{"grove.gap"})
	}
}

// awaitDirect returns the member that publishes while the shared stream rests on all that run.
func (c *cell) awaitDirect() (i int) {
	c.t.Helper()
	until(c.t, "a member publishes without the stream", func() bool {
		i = slices.IndexFunc(c.adapters[:], func(a *adapter) bool { return a != nil && a.direct.Load() })
		return i >= 0 && !slices.ContainsFunc(c.adapters[:], func(a *adapter) bool { return a != nil && a != c.adapters[i] && !a.standsByFor(c.members[i].ID) })
	})
	if !c.adapters[i].activator.StreamRests() {
		c.t.Fatal("the shared stream is awake")
	}
	return i
}

func (a *adapter) standsByFor(member string) bool {
	where, _ := a.Ready()
	return strings.HasSuffix(where, "("+member+" publishes)")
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
	until(t, "the group has the changes", func() bool { return len(queue) >= len(want) })
	if !c.isResting(other) {
		t.Fatal("JetStream has started")
	}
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
	until(t, "the first server has its routes", func() bool { return c.knownServers(0) == 3 })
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
	conn := jsAt(t, c.url((i+1)%3)).Conn()
	_, err := conn.ChanSubscribe("grove.*.a0", heard)
	if err == nil {
		_, err = conn.Subscribe("after", func(m *nats.Msg) { _ = m.Respond(nil) })
	}
	if err != nil {
		t.Fatal(err)
	}
	probe := jsAt(t, c.url(i)).Conn()
	until(t, "the route has brought the subscription", func() bool {
		reply, err := probe.Request("after", nil, time.Second)
		return err == nil && len(reply.Data) == 0
	})
	c.write("a", 1)
	until(t, "the subscriber hears the change", func() bool { return len(heard) > 0 })
}
