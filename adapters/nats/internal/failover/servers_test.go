//go:build slow

package failover

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/relay"
)

// hangTimeout ends a wait that would never end.
const hangTimeout = 2 * time.Minute

var quiet = slog.New(slog.DiscardHandler)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// until waits until try has no complaint.
func until(t *testing.T, try func(ctx context.Context) error) {
	t.Helper()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(hangTimeout); ; <-tick.C {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		err := try(ctx)
		if cancel(); err == nil {
			return
		} else if time.Now().After(end) {
			t.Fatalf("waited too long: %v", err)
		}
	}
}

// node is a server with its watcher.
type node struct {
	*embedded.Server
	connected context.Context // ends when its routes are cut
	cut       func()
	unwatch   func()
	look      chan struct{} // makes its watcher look
}

// startServers starts a NATS cluster of three with the stream S, which has the messages 1, 2 and 3.
func startServers(t *testing.T) []*node {
	t.Parallel()
	nodes := make([]*node, 3)
	for i := range nodes {
		nodes[i] = &node{look: make(chan struct{})}
		nodes[i].connected, nodes[i].cut = context.WithCancel(t.Context())
	}
	addresses := make([]chan string, len(nodes))
	for i := range addresses {
		addresses[i] = make(chan string, 1)
	}
	for i, n := range nodes {
		config := embedded.Config{Listen: "127.0.0.1:0", JetStream: true, StoreDir: t.TempDir(), Subject: "s"}
		var err error
		n.Server, err = embedded.Start(config, quiet, func(o *server.Options) error {
			o.ServerName = fmt.Sprint("n", i)
			o.Cluster = server.ClusterOpts{Name: "c", Host: "127.0.0.1", Port: -1, PoolSize: -1, Advertise: embedded.UnreachableAddress}
			for j, other := range nodes {
				if j != i {
					o.Routes = append(o.Routes, link(t, n, other, addresses[j]))
				}
			}
			return nil
		})
		must(t, err)
		addresses[i] <- n.NATS.ClusterAddr().String()
		ctx, cancel := context.WithCancel(t.Context())
		var watching sync.WaitGroup
		watching.Go(func() {
			for ctx.Err() == nil {
				_ = Watch(ctx, n.Server, n.look, quiet) // it fails if a busy machine is slow to log in
			}
		})
		n.unwatch = func() { cancel(); watching.Wait() }
		t.Cleanup(func() { n.unwatch(); n.Stop() })
	}
	js := nodes[0].jetStream(t)
	until(t, func(ctx context.Context) error {
		_, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: "S", Subjects: []string{"s.>"}, Replicas: 3})
		for _, text := range []string{"1", "2", "3"} {
			if err == nil {
				_, err = js.Publish(ctx, "s.x", []byte(text), jetstream.WithMsgID(text))
			}
		}
		return err
	})
	return nodes
}

// link returns the address of a route that lasts while both servers are connected. The channel has the address of the
// second.
func link(t *testing.T, from, to *node, address chan string) *url.URL {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	go func() { // ends with the listener
		target := <-address
		address <- target
		for near, err := listener.Accept(); err == nil; near, err = listener.Accept() {
			far, err := net.Dial("tcp", target)
			if err != nil || from.connected.Err() != nil || to.connected.Err() != nil {
				_ = near.Close()
				continue
			}
			context.AfterFunc(from.connected, func() { _ = near.Close() })
			context.AfterFunc(to.connected, func() { _ = near.Close() })
			go relay.Splice(near, far)
		}
	}()
	return &url.URL{Scheme: "nats-route", Host: listener.Addr().String()}
}

// jetStream connects with the rights to hear everything.
func (n *node) jetStream(t *testing.T) jetstream.JetStream {
	conn, err := n.ConnectAsPublisher(nats.Timeout(hangTimeout), nats.NoReconnect(), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	must(t, err)
	t.Cleanup(conn.Close)
	js, err := jetstream.New(conn)
	must(t, err)
	return js
}

// kill cuts the routes of a server, and waits until the others have lost them.
func (n *node) kill(t *testing.T, others []*node) {
	n.cut()
	n.unwatch()
	until(t, func(context.Context) error {
		if slices.ContainsFunc(others, func(other *node) bool { return other.NATS.NumRemotes() != len(others)-1 }) {
			return fmt.Errorf("a route to %s is open", n.NATS.Name())
		}
		return nil
	})
}

// awaitLook returns when the watchers of some servers have looked at their routes and consumers.
func awaitLook(nodes []*node) {
	for _, n := range nodes {
		n.look <- struct{}{}
		n.look <- struct{}{} // the first look is done
	}
}

// split waits until a server fits, and returns it and the others.
func split(t *testing.T, nodes []*node, fits func(*node) bool) (one *node, others []*node) {
	until(t, func(context.Context) error {
		i := slices.IndexFunc(nodes, fits)
		if i < 0 {
			return fmt.Errorf("no server fits")
		}
		one, others = nodes[i], slices.Concat(nodes[:i], nodes[i+1:])
		return nil
	})
	return one, others
}

// create creates a consumer of S, and returns its leader and the other servers.
func create(t *testing.T, nodes []*node, config jetstream.ConsumerConfig) (leader *node, others []*node) {
	js := nodes[0].jetStream(t)
	until(t, func(ctx context.Context) error {
		_, err := js.CreateOrUpdateConsumer(ctx, "S", config)
		return err
	})
	until(t, func(context.Context) error { // until then a request at another server has no responders
		for _, n := range nodes {
			acks := config.AckPolicy == jetstream.AckNonePolicy || n.NATS.GlobalAccount().SubscriptionInterest("$JS.ACK.S."+config.Name+".1.1.1.1.1")
			if !acks || !n.NATS.GlobalAccount().SubscriptionInterest(pullPrefix+"S."+config.Name) {
				return fmt.Errorf("%s does not know where the consumer listens", n.NATS.Name())
			}
		}
		return nil
	})
	return split(t, nodes, func(n *node) bool { return leads(n.Server.NATS, consumerName{0, "S", config.Name}) })
}

func subscribe(t *testing.T, conn *nats.Conn, subject string) *nats.Subscription {
	sub, err := conn.SubscribeSync(subject)
	must(t, err)
	must(t, conn.Flush())
	return sub
}

// expect waits for a message that fits, and passes over the others.
func expect(t *testing.T, sub *nats.Subscription, fits func(*nats.Msg) bool) *nats.Msg {
	t.Helper()
	for end := time.Now().Add(hangTimeout); ; {
		msg, err := sub.NextMsg(time.Until(end))
		must(t, err)
		if fits(msg) {
			return msg
		}
	}
}

func data(text string) func(*nats.Msg) bool {
	return func(msg *nats.Msg) bool { return string(msg.Data) == text }
}

const pullPrefix = "$JS.API.CONSUMER.MSG.NEXT."

// ask sends a pull request that does not expire during the test.
func ask(t *testing.T, conn *nats.Conn, consumer string, inbox *nats.Subscription, batch int) {
	request := fmt.Appendf(nil, `{"batch":%d,"expires":%d,"idle_heartbeat":%d}`, batch, time.Hour, time.Hour/2)
	must(t, conn.PublishRequest(pullPrefix+"S."+consumer, inbox.Subject, request))
}
