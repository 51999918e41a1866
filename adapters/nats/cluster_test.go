//go:build slow

package nats

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/sdk"
)

// cell is a cluster of three real nodes whose adapters can join their embedded servers.
type cell struct {
	*ensemble
	relays   [3]*Relay
	stores   [3]string
	adapters [3]*adapter
	size     atomic.Int32 // members of the cluster: the first of the nodes
	old      atomic.Bool  // the cluster may not have a NATS cluster yet
}

// partOf is the host of a node in a cluster that has only the first of the nodes.
type partOf struct {
	sdk.Host
	size *atomic.Int32
}

// AwaitOutage hides that the node is cut off. A busy machine can cost it its leader for seconds, and the adapter would then
// disconnect the test's clients. Package checks/outages tests that.
func (p partOf) AwaitOutage(ctx context.Context, known sdk.Outage) (sdk.Outage, error) {
	for seen := known; ; {
		var err error
		seen, err = sdk.AwaitOutage(ctx, p.Host, seen)
		if err != nil || seen != known && seen != sdk.OutageCutOff {
			return seen, err
		}
	}
}

func (p partOf) Status(ctx context.Context) (sdk.Status, error) {
	status, err := p.Host.Status(ctx)
	if err == nil {
		status.Members = status.Members[:min(len(status.Members), int(p.size.Load()))]
	}
	return status, err
}

func openCell(t *testing.T) *cell {
	t.Helper()
	c := &cell{}
	c.size.Store(3)
	for i := range c.relays {
		relay, err := NewRelay()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := relay.Close(); err != nil {
				t.Error(err)
			}
		})
		c.relays[i], c.stores[i] = relay, t.TempDir()
	}
	c.ensemble = openEnsemble(t)
	for _, relay := range c.relays {
		relay.Start(func(_ context.Context, member string) (net.Conn, error) {
			i := slices.IndexFunc(c.members, func(m cluster.Member) bool { return m.ID == member })
			if i < 0 {
				return nil, fmt.Errorf("%s is not a member", member)
			}
			near, far := net.Pipe()
			go c.relays[i].Serve(far) // ends with the connection
			return near, nil
		}, func() error {
			if c.old.Load() {
				return errors.New("a member has an earlier release")
			}
			return nil
		})
	}
	t.Cleanup(func() { // before the nodes
		for i := range c.adapters {
			c.stop(i)
		}
	})
	return c
}

// run starts the adapter of a node: in a group with those of the others, or alone.
func (c *cell) run(i int, grouped bool) {
	settings := map[string]any{}
	if grouped {
		settings["relay"] = c.relays[i].Setting()
	}
	c.runWith(i, settings)
}

func (c *cell) runWith(i int, settings map[string]any) {
	settings["store_dir"], settings["listen"] = c.stores[i], ReserveAddress(c.t)
	c.adapters[i] = run(c.t, configured(c.t, settings), partOf{c.host(i), &c.size})
}

func (c *cell) stop(i int) {
	if a := c.adapters[i]; a != nil {
		a.stop(c.t)
		c.adapters[i] = nil
	}
}

// url is where clients reach the embedded server of a node, once it publishes or another one does.
func (c *cell) url(i int) (url string) {
	c.t.Helper()
	until(c.t, "adapter ready", func() bool {
		where, err := c.adapters[i].Ready()
		url, _, _ = strings.Cut(where, " ")
		return err == nil && url != ""
	})
	return url
}

// holds reports whether a stream or a consumer has a current replica on each of the first n members, and no other.
func (c *cell) holds(n int, group *jetstream.ClusterInfo) bool {
	if group == nil || group.Name == "" {
		return n == 1 // the server is standalone
	}
	for _, m := range c.members[:n] {
		current := slices.ContainsFunc(group.Replicas, func(p *jetstream.PeerInfo) bool { return p.Name == m.ID && p.Current })
		if m.ID != group.Leader && !current {
			return false
		}
	}
	return len(group.Replicas) == n-1
}

// write creates nodes /PREFIX0, /PREFIX1 and so on.
func (c *cell) write(prefix string, n int) {
	c.t.Helper()
	var caller *treeclient.Session
	defer func() {
		if caller != nil {
			caller.Close(c.t.Context())
		}
	}()
	for i := range n {
		until(c.t, "node created", func() (done bool) { // a busy machine can cost the node its leader, and the session
			var err error
			if caller == nil {
				if caller, err = treeclient.Open(c.t.Context(), c.host(2)); err != nil {
					return false
				}
			}
			replies, err := caller.CallAll(c.t.Context(), sdk.Op{Kind: sdk.OpCreate, Path: fmt.Sprint("/", prefix, i), ACL: sdk.OpenACL()})
			if err != nil {
				caller.Close(c.t.Context())
				caller = nil
				return false
			}
			return replies[0].Code == sdk.OK || replies[0].Code == sdk.CodeNodeExists
		})
	}
}

// written are the subjects of what write has written.
func written(prefix string, from, to int) (subjects []string) {
	for i := from; i < to; i++ {
		subjects = append(subjects, fmt.Sprint("grove.created.", prefix, i))
	}
	return subjects
}

// durable is the consumer with this name, which is created when it is missing.
func durable(t *testing.T, urls, name string) (*nats.Conn, jetstream.Consumer) {
	t.Helper()
	conn, err := nats.Connect(urls, nats.MaxReconnects(-1), nats.ReconnectWait(20*time.Millisecond), nats.Timeout(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	js, err := jetstream.New(conn)
	if err != nil {
		t.Fatal(err)
	}
	var consumer jetstream.Consumer
	began := time.Now()
	until(t, "consumer "+name, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), attemptTimeout(5*time.Second, began))
		defer cancel()
		if consumer, err = js.Consumer(ctx, "GROVE", name); err != nil {
			consumer, err = js.CreateConsumer(ctx, "GROVE", jetstream.ConsumerConfig{
				Durable: name, AckPolicy: jetstream.AckExplicitPolicy, MaxAckPending: 1, AckWait: 2 * time.Second,
			})
		}
		return err == nil
	})
	return conn, consumer
}

// take reads and acknowledges n changes. Those that come again are not counted.
func take(t *testing.T, consumer jetstream.Consumer, n int) (subjects []string) {
	t.Helper()
	seen := map[string]bool{}
	defer func() {
		if t.Failed() {
			ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
			defer cancel()
			info, err := consumer.Info(ctx)
			t.Logf("received %v, the consumer: %+v, %v", subjects, info, err)
		}
	}()
	for len(subjects) < n {
		began := time.Now()
		until(t, fmt.Sprintf("change %d of %d", len(subjects)+1, n), func() bool {
			msg, err := consumer.Next(jetstream.FetchMaxWait(attemptTimeout(time.Second, began)))
			if err != nil {
				return false
			}
			id := msg.Headers().Get("Nats-Msg-Id")
			again := seen[id]
			if !again {
				seen[id] = true
				subjects = append(subjects, msg.Subject())
			}
			until(t, "acknowledgement of "+id, func() bool { // otherwise the next call of take would get the message again
				ctx, cancel := context.WithTimeout(t.Context(), attemptTimeout(5*time.Second, began))
				defer cancel()
				err := msg.DoubleAck(ctx)
				if err != nil {
					// A new leader ignores the acknowledgement of a message that it has not delivered. It resends what Next takes.
					_, _ = consumer.Next(jetstream.FetchMaxWait(time.Second))
				}
				return err == nil
			})
			return !again
		})
	}
	return subjects
}

// A durable consumer continues at another member when the server that it is connected to ends.
func TestConsumerContinuesAtAnotherMember(t *testing.T) {
	t.Parallel()
	c := openCell(t)
	var urls []string
	for i := range c.adapters {
		c.run(i, true)
	}
	for i := range c.adapters {
		urls = append(urls, c.url(i))
	}
	c.write("a", 20)
	conn, consumer := durable(t, strings.Join(urls, ","), "mine")
	same(t, "before", take(t, consumer, 10), written("a", 0, 10))
	c.stop(slices.Index(urls, conn.ConnectedUrl()))
	c.write("b", 20)
	same(t, "after", take(t, consumer, 30), slices.Concat(written("a", 10, 20), written("b", 0, 20)))
}

// Servers that were alone bring their streams: nothing is lost, and their durable consumers continue where they were.
// It runs alone, because the merge has timeouts.
func TestStreamsMoveIntoTheGroup(t *testing.T) {
	c := openCell(t)
	for i := range c.adapters {
		c.run(i, false)
	}
	c.write("a", 30)
	for i, n := range []int{5, 10, 30} {
		url := c.url(i)
		for _, name := range []string{fmt.Sprint("own", i), "all"} {
			_, consumer := durable(t, url, name)
			same(t, "alone", take(t, consumer, n), written("a", 0, n))
		}
	}
	for i := range c.adapters {
		c.stop(i)
	}
	for i := range c.adapters {
		c.run(i, true)
	}
	for i := range c.adapters {
		c.url(i)
	}
	c.write("b", 5)
	for i, n := range []int{5, 10, 30} {
		want := slices.Concat(written("a", n, 30), written("b", 0, 5))
		_, consumer := durable(t, c.url(2-i), fmt.Sprint("own", i))
		same(t, "the consumer of "+c.members[i].ID, take(t, consumer, len(want)), want)
	}
	want := slices.Concat(written("a", 5, 30), written("b", 0, 5)) // the place of the one that is least far
	_, consumer := durable(t, c.url(0), "all")
	same(t, "the consumer that all had", take(t, consumer, len(want)), want)
	until(t, "old streams removed", func() bool {
		return !slices.ContainsFunc(c.stores[:], func(dir string) bool {
			_, err := os.Stat(filepath.Join(dir, "jetstream"))
			return err == nil || !os.IsNotExist(err)
		})
	})
}

// The first server of a growing cluster brings its stream, and it still has it as the last member. The consumer continues
// all the time.
func TestGroupFollowsTheMembers(t *testing.T) {
	t.Parallel()
	c := openCell(t)
	c.size.Store(1)
	c.run(0, true)
	first := c.url(0)
	conn, consumer := durable(t, first, "mine")
	c.write("a", 10)
	same(t, "alone", take(t, consumer, 5), written("a", 0, 5))
	began := time.Now()
	copies := func() int {
		js, err := jetstream.New(conn)
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), attemptTimeout(time.Second, began))
		defer cancel()
		stream, err := js.Stream(ctx, "GROVE")
		if err != nil {
			return 0
		}
		wanted := stream.CachedInfo().Config.Replicas
		if info, err := consumer.Info(ctx); err != nil || !c.holds(wanted, stream.CachedInfo().Cluster) || !c.holds(wanted, info.Cluster) {
			return 0
		}
		return wanted
	}
	c.size.Store(3)
	c.run(1, true)
	c.run(2, true)
	until(t, "three copies", func() bool { return copies() == 3 })
	c.write("b", 10)
	same(t, "as one of three", take(t, consumer, 10), slices.Concat(written("a", 5, 10), written("b", 0, 5)))
	for size := 2; size > 0; size-- {
		c.size.Store(int32(size))
		until(t, "as many copies as members", func() bool { return copies() == size })
		c.stop(size)
	}
	c.write("c", 5)
	same(t, "alone again", take(t, consumer, 10), slices.Concat(written("b", 5, 10), written("c", 0, 5)))
}

// attemptTimeout returns the timeout of a request that NATS may drop, and that the test has repeated since began. It grows,
// because with a fixed one no answer would ever come in time on a slow machine.
func attemptTimeout(first time.Duration, began time.Time) time.Duration {
	return max(first, time.Since(began)/4)
}
