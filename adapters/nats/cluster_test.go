//go:build slow

package nats

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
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
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// cell is a cluster of three real nodes whose adapters can join their embedded servers.
type cell struct {
	*ensemble
	relays   [3]*Relay
	stores   [3]string
	adapters [3]*adapter
	size     atomic.Int32 // members of the cluster: the first of the nodes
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
		seen, err = p.Host.AwaitOutage(ctx, seen)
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

// form starts the adapter of a node, whose server is alone if too few others can join it.
func (c *cell) form(i int) {
	c.runWith(i, map[string]any{"relay": c.relays[i].Setting(), "form": true})
}

// joined reports whether the server of a node is a part of the group, with nothing left to move.
func (c *cell) joined(i int) bool {
	_, clustered := os.Stat(filepath.Join(c.stores[i], "cluster"))
	_, standalone := os.Stat(filepath.Join(c.stores[i], "jetstream"))
	_, founding := os.Stat(filepath.Join(c.stores[i], "founding"))
	return clustered == nil && errors.Is(standalone, os.ErrNotExist) && errors.Is(founding, os.ErrNotExist)
}

// askUntil repeats an operation with the adapter's identity until it has a result. A busy node may lose its leader.
func (c *cell) askUntil(op sdk.Op, want sdk.Code) {
	c.t.Helper()
	ctx := c.t.Context()
	own := treeclient.NewOwnHost(ctx, c.host(0), slog.New(slog.DiscardHandler))
	defer own.Close()
	until(c.t, fmt.Sprint(op.Kind, " of ", op.Path, " gives ", want), func() bool {
		session, err := treeclient.Open(ctx, own)
		if err != nil {
			return false
		}
		defer session.Close(ctx)
		reply, err := session.Call(ctx, op)
		return err == nil && reply.Code == want
	})
}

// Two servers with their own streams publish alone until the third comes. Then they become one group, and their durable
// consumers continue.
func TestServersFormAGroup(t *testing.T) {
	t.Parallel()
	c := openCell(t)
	for i := range 2 {
		c.run(i, false)
		c.url(i)
		c.stop(i)
		c.form(i)
	}
	c.write("a", 20)
	_, first := durable(t, c.url(0), "first")
	same(t, "alone", take(t, first, 5), written("a", 0, 5))
	_, second := durable(t, c.url(1), "second")
	same(t, "alone", take(t, second, 10), written("a", 0, 10))
	if c.joined(0) || c.joined(1) {
		t.Error("two of three servers have formed a group")
	}
	c.form(2)
	for i := range c.adapters {
		until(t, fmt.Sprint("server ", i, " joined"), func() bool { return c.joined(i) })
	}
	c.write("b", 5)
	_, first = durable(t, c.url(2), "first")
	same(t, "the first", take(t, first, 20), slices.Concat(written("a", 5, 20), written("b", 0, 5)))
	_, second = durable(t, c.url(0), "second")
	same(t, "the second", take(t, second, 15), slices.Concat(written("a", 10, 20), written("b", 0, 5)))
}

// A restore of an older backup takes the founders out of the tree, while two servers keep their folders. The third has none,
// and joins them.
func TestServerJoinsAfterARestoreWithoutFounders(t *testing.T) {
	t.Parallel()
	c := openCell(t)
	for i := range c.adapters {
		c.form(i)
	}
	for i := range c.adapters {
		until(t, fmt.Sprint("server ", i, " joined"), func() bool { return c.joined(i) })
	}
	founders := c.adapters[0].settings.treeDir() + "/founders"
	c.askUntil(sdk.Op{Kind: sdk.OpGetData, Path: founders}, sdk.OK)
	for i := range c.adapters {
		c.stop(i)
	}
	c.askUntil(sdk.Op{Kind: sdk.OpDelete, Path: founders, Version: sdk.AnyVersion}, sdk.CodeNoNode)
	c.stores[2] = t.TempDir()
	for i := range c.adapters {
		c.form(i)
	}
	until(t, "the third server joined again", func() bool { return c.joined(2) })
}

// The disk of a member gets full. It stops its embedded server, the others keep publishing, and it has its copy of the
// stream again when it has room.
func TestPausedMemberLeavesTheStreamToTheOthers(t *testing.T) {
	t.Parallel()
	c := openCell(t)
	for i := range c.adapters {
		c.run(i, true)
	}
	sick := c.url(0)
	c.write("a", 10)
	_, consumer := durable(t, c.url(2), "mine")
	same(t, "before", take(t, consumer, 5), written("a", 0, 5))

	c.disks[0].full.Store(true)
	until(t, "adapter stopped", func() bool { _, err := c.adapters[0].Ready(); return errors.Is(err, errPaused) })
	c.write("b", 10)
	same(t, "meanwhile", take(t, consumer, 15), slices.Concat(written("a", 5, 10), written("b", 0, 10)))

	c.disks[0].full.Store(false)
	if again := c.url(0); again != sick {
		t.Errorf("it listens at %s, and did at %s", again, sick)
	}
	_, consumer = durable(t, sick, "late")
	same(t, "afterwards", take(t, consumer, 20), slices.Concat(written("a", 0, 10), written("b", 0, 10)))
}

// An account loses its stream under running readers at each member. The ordered ones go on, and the durable ones end.
func TestReadersAtThreeMembersReturnToTheSharedStream(t *testing.T) {
	t.Parallel()
	c, super := openCell(t), []sdk.Identity{sdk.Super}
	for i := range c.nodes {
		settings := map[string]any{"relay": c.relays[i].Setting(), "store_dir": c.stores[i], "listen": ReserveAddress(t)}
		c.adapters[i] = run(t, configured(t, settings), steadyNode{Node: c.nodes[i]})
	}
	do := func(request access.Request) (reply access.Reply) {
		until(t, string(request.Do), func() bool { // a busy machine can cost the node its leader
			var err error
			reply, err = c.nodes[0].Access(t.Context(), sdk.Operator{Identities: super}, request)
			return err == nil || errors.Is(err, sdk.CodeNodeExists) || request.Do == access.RemoveStream && errors.Is(err, sdk.CodeNoNode)
		})
		return reply
	}
	writer := sdk.NewReopeningCaller(c.nodes[0], sdk.Login{Identities: super})
	defer writer.Close()
	write := func(path string) {
		until(t, "node created", func() bool {
			_, err := writer.Do(t.Context(), sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: sdk.OpenACL()})
			return err == nil || errors.Is(err, sdk.CodeNodeExists)
		})
	}
	until(t, "newest level", func() bool { return c.nodes[0].Level() == core.FeatureLevel })
	token, hash := access.NewToken()
	do(access.Request{Do: access.AddAccount, Name: "ann"})
	do(access.Request{Do: access.AddToken, Name: "ann", TokenHash: hash})
	stream := do(access.Request{Do: access.SetStream, Name: "ann", Paths: []string{"/"}}).Streams[0]
	write("/before")
	c.caughtUpWith(0, 1)
	c.caughtUpWith(0, 2)

	var readers []chan string
	var workers []jetstream.ConsumeContext
	for i := range c.nodes {
		var conn *nats.Conn
		var err error
		until(t, "login", func() bool {
			conn, err = nats.Connect(c.url(i), nats.Token(token), nats.IgnoreDiscoveredServers(), nats.MaxReconnects(-1))
			return err == nil
		})
		defer conn.Close()
		js, _ := jetstream.New(conn) // fails only for a wrong option
		var ordered, durable jetstream.Consumer
		until(t, "consumers", func() bool {
			durable, err = js.CreateOrUpdateConsumer(t.Context(), "GROVE", jetstream.ConsumerConfig{Durable: "worker"})
			if err == nil {
				ordered, err = js.OrderedConsumer(t.Context(), "GROVE", jetstream.OrderedConsumerConfig{FilterSubjects: []string{"grove.created.*", "grove.gap"}})
			}
			return err == nil
		})
		got := make(chan string, 100)
		reader, first := ordered.Consume(func(msg jetstream.Msg) { got <- msg.Subject() })
		worker, second := durable.Consume(func(jetstream.Msg) {}, jetstream.PullExpiry(2*time.Second))
		if err := errors.Join(first, second); err != nil {
			t.Fatal(err)
		}
		defer reader.Stop()
		defer worker.Stop()
		readers, workers = append(readers, got), append(workers, worker)
	}
	allGet := func(subject string) {
		for i, got := range readers {
			until(t, fmt.Sprint(subject, " at member ", i), func() bool { return len(got) > 0 && <-got == subject })
		}
	}
	allGet("grove.created.before")
	do(access.Request{Do: access.RemoveStream, Name: fmt.Sprint(stream.ID)})
	allGet("grove.gap")
	write("/after")
	allGet("grove.created.after")
	for i, worker := range workers {
		select {
		case <-worker.Closed():
		case <-time.After(2 * time.Minute):
			t.Fatalf("the worker at member %d stays silent", i)
		}
	}
}

// steadyNode reports no outage until the test expects one. A busy machine can cost a node its leader for seconds.
type steadyNode struct {
	*core.Node
	outageExpected <-chan struct{}
}

func (n steadyNode) AwaitOutage(ctx context.Context, known sdk.Outage) (sdk.Outage, error) {
	select {
	case <-n.outageExpected:
		return n.Node.AwaitOutage(ctx, known)
	case <-ctx.Done():
		return known, ctx.Err()
	}
}

// In a NATS cluster, the members' login accounts stay apart, a client continues at another member, a revocation reaches all
// members, and a member without a leader lets its clients go.
func TestAccountsAtThreeMembers(t *testing.T) {
	t.Parallel()
	c, outageExpected := openCell(t), make(chan struct{})
	serve := func(i int) {
		settings := map[string]any{"relay": c.relays[i].Setting(), "store_dir": c.stores[i], "listen": ReserveAddress(t)}
		c.adapters[i] = run(t, configured(t, settings), steadyNode{c.nodes[i], outageExpected})
	}
	for i := range c.nodes {
		serve(i)
	}
	defer func() {
		for i, a := range c.adapters {
			if t.Failed() && a != nil {
				_, err := a.Ready()
				t.Logf("adapter %d: %v", i, err)
			}
		}
	}()
	super := []sdk.Identity{sdk.Super}
	do := func(request access.Request) {
		until(t, string(request.Do), func() bool { // a busy machine can cost the node its leader
			_, err := c.nodes[0].Access(t.Context(), sdk.Operator{Identities: super}, request)
			return err == nil || errors.Is(err, sdk.CodeNodeExists) || request.Do == access.RemoveAccount && errors.Is(err, sdk.CodeNoNode)
		})
	}
	writer := sdk.NewReopeningCaller(c.nodes[0], sdk.Login{Identities: super})
	defer writer.Close()
	write := func(path string) {
		until(t, "node created", func() bool {
			_, err := writer.Do(t.Context(), sdk.Op{Kind: sdk.OpCreate, Path: path, Data: []byte("data"), ACL: sdk.OpenACL()})
			return err == nil || errors.Is(err, sdk.CodeNodeExists)
		})
	}
	until(t, "newest level", func() bool { return c.nodes[0].Level() == core.FeatureLevel })
	tokens := map[string]string{}
	for _, team := range []string{"red", "blue"} {
		token, hash := access.NewToken()
		write("/" + team)
		do(access.Request{Do: access.AddSpace, Name: team, Path: "/" + team})
		do(access.Request{Do: access.AddAccount, Name: team, Roles: []string{access.OwnerRole(team)}})
		do(access.Request{Do: access.AddToken, Name: team, TokenHash: hash})
		tokens[team] = token
	}
	c.caughtUpWith(0, 1) // or a subscriber there could hear of /blue
	c.caughtUpWith(0, 2)
	subscribe := func(team string, i int) (conn *nats.Conn, sub *nats.Subscription) {
		until(t, "login", func() bool { // the member may not have the token yet
			var err error
			conn, err = nats.Connect(c.url(i), nats.Token(tokens[team]), nats.NoReconnect(), nats.Timeout(time.Minute))
			return err == nil
		})
		t.Cleanup(conn.Close)
		sub, err := conn.SubscribeSync("grove.>")
		if err = errors.Join(err, conn.FlushTimeout(time.Minute)); err != nil {
			t.Fatal(err)
		}
		return conn, sub
	}
	hears := func(sub *nats.Subscription, want ...string) (zxid string) {
		t.Helper()
		for _, subject := range want {
			msg, err := sub.NextMsg(time.Minute)
			if err != nil || msg.Subject != subject || string(msg.Data) != "data" {
				t.Fatalf("got %+v, %v, want %s", msg, err, subject)
			}
			zxid = msg.Header.Get("Grove-Zxid")
		}
		return zxid
	}

	_, blue := subscribe("blue", 0)
	_, red1 := subscribe("red", 1)
	red, red2 := subscribe("red", 2)
	write("/red/a")
	write("/blue/a")
	write("/open")
	hears(blue, "grove.created.blue.a", "grove.created.open")
	hears(red2, "grove.created.red.a", "grove.created.open")
	last := hears(red1, "grove.created.red.a", "grove.created.open")

	c.stop(1)
	write("/red/b")
	var page struct{ Messages []struct{ Subject string } }
	reply, err := red.Request("grove-service.follow", fmt.Appendf(nil, `{"after":%s,"wait_ms":30000}`, last), time.Minute)
	if err != nil || json.Unmarshal(reply.Data, &page) != nil || fmt.Sprint(page) != "{[{grove.created.red.b}]}" {
		t.Fatalf("at another member: %+v, %v", page, err)
	}
	serve(1)
	again, red1 := subscribe("red", 1)
	write("/red/c")
	hears(red1, "grove.created.red.c")
	hears(red2, "grove.created.red.b", "grove.created.red.c")
	for _, conn := range []*nats.Conn{red, again} { // at least one of them is not at the stream's leader
		same(t, "the shared stream", []string{firstInStream(t, conn)}, []string{"grove.created.open"})
	}

	do(access.Request{Do: access.RemoveAccount, Name: "red"})
	until(t, "revoked at all members", func() bool { return red.IsClosed() && again.IsClosed() })

	cutOff, _ := subscribe("blue", 0)
	for _, i := range []int{1, 2} {
		c.stop(i)
		c.close(i)
	}
	close(outageExpected)
	until(t, "the last member lets its clients go", cutOff.IsClosed)
}

// firstInStream returns the subject of the first message outside the spaces, whose roots were public for a moment.
func firstInStream(t *testing.T, conn *nats.Conn) (subject string) {
	t.Helper()
	js, err := jetstream.New(conn)
	if err != nil {
		t.Fatal(err)
	}
	until(t, "a consumer gets a message", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		consumer, err := js.CreateConsumer(ctx, "GROVE", jetstream.ConsumerConfig{})
		if err != nil {
			return false
		}
		msg, err := consumer.Next(jetstream.FetchMaxWait(5 * time.Second))
		if err != nil {
			return false
		}
		subject = msg.Subject()
		return !strings.HasSuffix(subject, ".red") && !strings.HasSuffix(subject, ".blue") && msg.DoubleAck(ctx) == nil
	})
	return subject
}

// laggingNode can pretend that it has not applied an extension yet. It reports no outage.
type laggingNode struct {
	steadyNode
	stream atomic.Int64 // that every login still has; 0 while the node is current
}

func (n *laggingNode) StreamOf(ctx context.Context, who []sdk.Identity, add bool) (sdk.LoginStream, error) {
	if id := n.stream.Load(); id != 0 {
		return sdk.LoginStream{ID: id, OnDemand: true}, nil
	}
	return n.Node.StreamOf(ctx, who, add)
}

func (n *laggingNode) Sync(ctx context.Context) error {
	if n.stream.Load() != 0 {
		return sdk.ErrNotServing
	}
	return n.Node.Sync(ctx)
}

// A former token listens at two members that are behind, so at least one of them does not publish the stream.
func TestMemberThatIsBehindShowsAFormerTokenNoNewPath(t *testing.T) {
	t.Parallel()
	c := openCell(t)
	var hosts [3]laggingNode
	for i := range hosts {
		hosts[i].Node = c.nodes[i]
		settings := map[string]any{"relay": c.relays[i].Setting(), "store_dir": c.stores[i], "listen": ReserveAddress(t)}
		c.adapters[i] = run(t, configured(t, settings), &hosts[i])
	}
	super := sdk.Operator{Identities: []sdk.Identity{sdk.Super}}
	do := func(request access.Request) (streams []access.Stream) {
		until(t, string(request.Do), func() bool { // a busy machine can cost the node its leader
			reply, err := c.nodes[0].Access(t.Context(), super, request)
			if err == nil {
				streams = reply.Streams
			}
			return err == nil || errors.Is(err, sdk.CodeNodeExists)
		})
		return streams
	}
	listen := func(i int, paths ...string) (conn *nats.Conn, got chan *nats.Msg) {
		token, hash := access.NewToken()
		limit := new(access.Limit)
		for _, path := range paths {
			limit.Grants = append(limit.Grants, access.Grant{Path: path, Perms: access.Perms(sdk.PermRead)})
		}
		do(access.Request{Do: access.AddToken, Name: "ann", TokenHash: hash, Limit: limit})
		var err error
		until(t, "login", func() bool {
			conn, err = nats.Connect(c.url(i), nats.Token(token), nats.NoReconnect(), nats.Timeout(time.Minute))
			return err == nil
		})
		t.Cleanup(conn.Close)
		got = make(chan *nats.Msg, 16)
		config := jetstream.ConsumerConfig{Durable: fmt.Sprint("at", i), DeliverSubject: conn.NewInbox(), FilterSubject: "grove.snapshot.new"}
		_, err = conn.ChanSubscribe(config.DeliverSubject, got)
		if err != nil {
			t.Fatal(err)
		}
		js, _ := jetstream.New(conn) // fails only for a wrong option
		until(t, "consumer", func() bool {
			_, err := js.CreatePushConsumer(t.Context(), "GROVE", config)
			return err == nil
		})
		return conn, got
	}
	until(t, "newest level", func() bool { return c.nodes[0].Level() == core.FeatureLevel })
	do(access.Request{Do: access.AddAccount, Name: "ann"})
	writer := sdk.NewReopeningCaller(c.nodes[0], sdk.Login{Identities: super.Identities})
	defer writer.Close()
	for _, path := range []string{"/new", "/old"} {
		until(t, "node created", func() bool {
			_, err := writer.Do(t.Context(), sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: sdk.OpenACL()})
			return err == nil || errors.Is(err, sdk.CodeNodeExists)
		})
	}
	first, atFirst := listen(1, "/old")
	second, atSecond := listen(2, "/old")
	id := do(access.Request{Do: access.ListStreams})[0].ID
	hosts[1].stream.Store(id)
	hosts[2].stream.Store(id)
	do(access.Request{Do: access.ExtendStream, Name: fmt.Sprint(id), Paths: []string{"/new"}})
	_, wider := listen(0, "/new", "/old")
	until(t, "the wider token gets the new path", func() bool { return len(wider) > 0 })
	until(t, "the former tokens are disconnected", func() bool {
		if len(atFirst)+len(atSecond) > 0 {
			t.Fatal("a former token has got the new path")
		}
		return first.IsClosed() && second.IsClosed()
	})
}
