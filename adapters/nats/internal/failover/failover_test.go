//go:build slow

package failover

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

func orderedConfig(name string) jetstream.ConsumerConfig {
	return jetstream.ConsumerConfig{Name: name, AckPolicy: jetstream.AckNonePolicy, Replicas: 1, MemoryStorage: true, InactiveThreshold: time.Hour}
}

// The client has a message that it has not acknowledged. JetStream's rules alone say when that comes again.
func TestKillDeliversNothingAgainBeforeAckWait(t *testing.T) {
	nodes := startServers(t)
	leader, others := create(t, nodes, jetstream.ConsumerConfig{Name: "d", Durable: "d", AckWait: time.Hour})
	awaitLook(others)
	js := others[0].jetStream(t)
	inbox := subscribe(t, js.Conn(), "inbox")
	ask(t, js.Conn(), "d", inbox, 3)
	expect(t, inbox, data("3"))

	leader.kill(t, others)
	split(t, others, func(n *node) bool { return leads(n.Server.NATS, consumerName{0, "S", "d"}) })
	until(t, func(ctx context.Context) error {
		_, err := js.Publish(ctx, "s.x", []byte("4"), jetstream.WithMsgID("4"))
		return err
	})
	awaitLook(others)
	until(t, func(ctx context.Context) error {
		ask(t, js.Conn(), "d", inbox, 1)
		msg, err := inbox.NextMsgWithContext(ctx)
		if err == nil && len(msg.Data) == 0 {
			return fmt.Errorf("the status %v", msg.Header)
		}
		if err == nil && string(msg.Data) != "4" {
			t.Fatalf("message %s comes again", msg.Data)
		}
		return err
	})
}

func TestOrderedConsumerOfAKilledServerIsDeleted(t *testing.T) {
	nodes := startServers(t)
	reports := map[*node]*nats.Subscription{}
	for _, n := range nodes {
		reports[n] = subscribe(t, n.jetStream(t).Conn(), reportSubject+"*")
	}
	until(t, func(context.Context) error { // the watchers have subscribed too, and all servers know it
		if slices.ContainsFunc(nodes, func(n *node) bool { return n.NATS.GlobalAccount().Interest(reportSubject+"x") < len(nodes)+1 }) {
			return errors.New("a subscription has not arrived")
		}
		return nil
	})
	host, others := create(t, nodes, orderedConfig("o_1"))
	for _, n := range others {
		expect(t, reports[n], func(msg *nats.Msg) bool { return bytes.Contains(msg.Data, []byte("o_1")) })
	}
	awaitLook(others)

	host.kill(t, others)
	js := others[0].jetStream(t)
	until(t, func(ctx context.Context) error {
		if _, err := js.Consumer(ctx, "S", "o_1"); !errors.Is(err, jetstream.ErrConsumerNotFound) {
			return fmt.Errorf("the consumer gives %w", err)
		}
		return nil
	})
}

// NATS gives some of these consumers to the killed server. Their clients repeat the same name, as nats.go does.
func TestOrderedConsumersBeginRightAfterAKill(t *testing.T) {
	nodes := startServers(t)
	awaitLook(nodes)
	killed, others := split(t, nodes, func(n *node) bool { return !n.NATS.JetStreamIsLeader() })
	js := others[0].jetStream(t)
	killed.cut()
	killed.unwatch()
	for i := range 20 {
		request := fmt.Appendf(nil, `{"stream_name":"S","config":{"name":"o_%d","ack_policy":"none","num_replicas":1,"mem_storage":true,"inactive_threshold":%d}}`, i, time.Hour)
		must(t, js.Conn().PublishRequest(fmt.Sprint(createPrefix, "S.o_", i), "unheard", request))
	}
	for i := range 20 {
		create(t, others, orderedConfig(fmt.Sprint("o_", i)))
	}
}

// The watchers do not listen to pull requests, so nats-server itself tells the client.
func TestPullFromAMissingConsumerHasNoResponders(t *testing.T) {
	nodes := startServers(t)
	awaitLook(nodes)
	conn := nodes[0].jetStream(t).Conn()
	if _, err := conn.Request(pullPrefix+"S.missing", nil, hangTimeout); !errors.Is(err, nats.ErrNoResponders) {
		t.Errorf("got %v", err)
	}
}

func TestHandOverMovesAConsumerWithItsPlace(t *testing.T) {
	nodes := startServers(t)
	host, others := create(t, nodes, jetstream.ConsumerConfig{Name: "d", Durable: "d", Replicas: 1})
	js := others[0].jetStream(t)
	inbox := subscribe(t, js.Conn(), "inbox")
	ask(t, js.Conn(), "d", inbox, 1)
	must(t, expect(t, inbox, data("1")).AckSync(nats.AckWait(hangTimeout)))

	host.unwatch()
	handOver(host.Server, quiet, hangTimeout, hangTimeout)
	if host.NATS.JetStreamIsLeader() || host.NATS.JetStreamIsStreamLeader(server.DEFAULT_GLOBAL_ACCOUNT, "S") || !followsOthers(host.Server) {
		t.Error("the server still leads, or knows no successor")
	}
	host.DisconnectClients()
	clients, err := host.NATS.Connz(nil)
	must(t, err)
	if !slices.ContainsFunc(clients.Conns, func(c *server.ConnInfo) bool { return c.Name == handOverClient }) {
		t.Error("no client keeps the lame duck from shutting down by itself")
	}
	host.kill(t, others)
	split(t, others, func(n *node) bool { return leads(n.Server.NATS, consumerName{0, "S", "d"}) })
	inbox = subscribe(t, js.Conn(), "inbox2")
	until(t, func(ctx context.Context) error {
		ask(t, js.Conn(), "d", inbox, 1)
		msg, err := inbox.NextMsgWithContext(ctx)
		if err == nil && string(msg.Data) != "2" {
			err = fmt.Errorf("got %q %v", msg.Data, msg.Header)
		}
		return err
	})
}

// This rests on the resolver in package embedded. Two of the three workers are not at the leader of the consumer.
func TestPullEndsWithItsWorkerInALoginAccount(t *testing.T) {
	nodes := startServers(t)
	create(t, nodes, jetstream.ConsumerConfig{Name: "d", Durable: "d", DeliverPolicy: jetstream.DeliverNewPolicy})
	js := nodes[0].jetStream(t)
	awaitPulls := func(want int) {
		t.Helper()
		until(t, func(ctx context.Context) error {
			consumer, err := js.Consumer(ctx, "S", "d")
			if err == nil && consumer.CachedInfo().NumWaiting != want {
				err = fmt.Errorf("%d pull requests wait, want %d", consumer.CachedInfo().NumWaiting, want)
			}
			return err
		})
	}
	for _, n := range nodes {
		loginAccount, err := n.TakeLoginAccount(true)
		must(t, err)
		worker, err := loginAccount.ConnectAsService(nats.Timeout(hangTimeout))
		must(t, err)
		ask(t, worker, "d", subscribe(t, worker, "inbox"), 100)
		awaitPulls(1)
		worker.Close()
		awaitPulls(0)
	}
}
