package failover

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
)

func orderedConfig(name string) jetstream.ConsumerConfig {
	return jetstream.ConsumerConfig{Name: name, AckPolicy: jetstream.AckNonePolicy, Replicas: 1, MemoryStorage: true, InactiveThreshold: time.Hour}
}

// A client acknowledges one message while the leader is gone, never gets another, and has asked for more.
func TestDurableConsumerGoesOnAfterAKill(t *testing.T) {
	nodes := startServers(t)
	leader, others := create(t, nodes, jetstream.ConsumerConfig{Name: "d", Durable: "d"})
	awaitLook(others)
	conn := others[0].jetStream(t).Conn()
	inbox, refused := subscribe(t, conn, "inbox"), subscribe(t, conn, server.JSAdvisoryConsumerMsgNakPre+".>")
	ask(t, conn, "d", inbox, 100)
	first := expect(t, inbox, data("1"))
	expect(t, inbox, data("3"))

	leader.kill(t, others)
	for _, n := range others {
		until(t, func(context.Context) error {
			if n.GlobalAccount().Interest(ackPrefix+"x") < len(others) {
				return errors.New("the watchers keep no acknowledgements")
			}
			return nil
		})
	}
	confirmed := subscribe(t, conn, "confirmed")
	must(t, conn.PublishRequest(first.Reply, confirmed.Subject, server.AckAck))

	expect(t, confirmed, anything)
	expect(t, inbox, status("408", "100"))
	expect(t, refused, func(msg *nats.Msg) bool { return bytes.Contains(msg.Data, []byte(`"stream_seq":3`)) })
	ask(t, conn, "d", inbox, 100)
	if again := expect(t, inbox, func(msg *nats.Msg) bool { return len(msg.Data) > 0 }); string(again.Data) != "2" {
		t.Errorf("message %s comes again first, want 2", again.Data)
	}
}

func TestOrderedConsumerOfAKilledServerIsCreatedAgain(t *testing.T) {
	nodes := startServers(t)
	conn := nodes[0].jetStream(t).Conn()
	reports := subscribe(t, conn, orderedSubject+"*")
	host, others := create(t, nodes, orderedConfig("o_1"))
	expect(t, reports, func(msg *nats.Msg) bool { return bytes.Contains(msg.Data, []byte("o_1")) })
	awaitLook(others)
	js := others[0].jetStream(t)
	inbox := subscribe(t, js.Conn(), "inbox")
	ask(t, js.Conn(), "o_1", inbox, 100)
	expect(t, inbox, data("3"))

	host.kill(t, others)
	expect(t, inbox, status("408", "100"))
	ask(t, js.Conn(), "o_1", inbox, 100)
	if about, err := expect(t, inbox, data("1")).Metadata(); err != nil || about.Sequence.Consumer != 1 {
		t.Errorf("the first message has %+v, %v; its number must tell the client", about, err)
	}
	for i := range 15 { // nats-server picks a server at random, and one that is gone never answers
		config := orderedConfig(fmt.Sprint("new", i))
		config.MemoryStorage = false // so that no watcher repeats the request
		create(t, others, config)
	}
}

// A route can come back just when a server marks its other end as absent. No other server may hear of that.
func TestMarkOfAnAbsentServerStaysLocal(t *testing.T) {
	nodes := startServers(t)
	var systems []*nats.Conn
	var heard []*nats.Subscription
	for _, n := range nodes {
		n.unwatch()
		system, err := n.ConnectAsSystem()
		must(t, err)
		t.Cleanup(system.Close)
		systems, heard = append(systems, system), append(heard, subscribe(t, system, "$SYS.SERVER.*.*"))
	}
	until(t, func(context.Context) error {
		if nodes[0].SystemAccount().Interest("$SYS.SERVER.x.LAST") < len(nodes) {
			return errors.New("the subscriptions have not arrived")
		}
		return nil
	})
	isMark := func(msg *nats.Msg) bool { return bytes.Contains(msg.Data, []byte(`"name":"gone"`)) }
	must(t, embedded.MarkAbsent(systems[0], "gone"))
	must(t, systems[0].Publish("$SYS.SERVER.x.LAST", []byte("last")))
	for i := range nodes {
		first := expect(t, heard[i], func(msg *nats.Msg) bool { return isMark(msg) || data("last")(msg) })
		if isMark(first) != (i == 0) {
			t.Errorf("server %d first hears %s", i, first.Subject)
		}
	}
}

// Nats-server announces the new leader of a consumer before that listens. The acknowledgements wait until it does.
func TestAcknowledgementsWaitUntilTheNewLeaderListens(t *testing.T) {
	conn := startServers(t)[0].jetStream(t).Conn()
	c, now := consumerName{"S", "late"}, time.Now()
	d := deliveries{conn: conn, inbox: "probes.", marks: map[consumerName][]mark{c: {{}}}, recoveries: map[consumerName]*recovery{}}
	d.forgetAcks()
	d.keepAck(&nats.Msg{Subject: ackSubject(c, 1, 1), Data: server.AckAck})
	d.elect(c, now)

	leader := subscribe(t, conn, ackPrefix+"S.late.>")
	d.repeatAcks(c, now)
	must(t, conn.Publish(ackPrefix+"S.late.end", []byte("end")))
	if got := expect(t, leader, anything); !bytes.Equal(got.Data, server.AckAck) {
		t.Errorf("the leader first hears %q", got.Data)
	}
}

// A consumer starts over during a failover. Its earlier acknowledgements must not count for the messages that it gets again.
func TestAcknowledgementsEndWithTheirConsumer(t *testing.T) {
	c, other := consumerName{"S", "d"}, consumerName{"S", "other"}
	for _, prefix := range []string{deletedPrefix, resetPrefix} {
		w := watcher{acks: make(chan *nats.Msg, 1), missing: missing{inbox: "missing."}}
		w.deliveries = deliveries{inbox: "probes.", marks: map[consumerName][]mark{c: {{}}, other: {{}}}}
		w.deliveries.forgetAcks()
		w.deliveries.keepAck(&nats.Msg{Subject: ackSubject(c, 1, 1)})
		w.deliveries.keepAck(&nats.Msg{Subject: ackSubject(other, 1, 1)})
		w.acks <- &nats.Msg{Subject: ackSubject(c, 2, 2)}
		w.hear(&nats.Msg{Subject: prefix + "S.d"}, time.Now())
		if d := w.deliveries; len(d.acks[c])+len(w.acks) > 0 || len(d.acks[other]) != 1 || d.ackCount != 1 {
			t.Errorf("after %s the watcher keeps %v", prefix, d.acks)
		}
	}
}

func TestRequestForAnOrderedConsumerOutlastsAnElection(t *testing.T) {
	nodes := startServers(t)
	awaitLook(nodes)
	leader, others := split(t, nodes, func(n *node) bool { return n.JetStreamIsLeader() })
	leader.kill(t, others)
	js := others[0].jetStream(t)
	answers := subscribe(t, js.Conn(), "answers")
	request := `{"stream_name":"S","config":{"name":"o_2","ack_policy":"none","deliver_policy":"all","num_replicas":1,"mem_storage":true}}`
	must(t, js.Conn().PublishRequest(createPrefix+"S.o_2", answers.Subject, []byte(request)))
	expect(t, answers, func(msg *nats.Msg) bool { return bytes.Contains(msg.Data, []byte(`"name":"o_2"`)) })
}

// In a rolling restart, a server comes to lead a consumer whose client has pulled before that server started.
func TestSharedPullRequestsAreEnded(t *testing.T) {
	var said bytes.Buffer
	now, c := time.Now(), consumerName{"S", "d"}
	old, fresh := pulls{}, pulls{answerer: answerer{&said}}
	old.note(&nats.Msg{Subject: pullPrefix + "S.d", Reply: "idle", Data: []byte(`{"batch":100}`)}, now)
	old.note(&nats.Msg{Subject: pullPrefix + "S.d", Reply: "busy", Data: []byte(`{"batch":100}`)}, now)
	elected := now.Add(time.Second)
	fresh.note(&nats.Msg{Subject: pullPrefix + "S.d", Reply: "busy", Data: []byte(`{"batch":25}`)}, elected.Add(time.Millisecond))
	fresh.noteShared(old.share(elected), elected)
	fresh.end(c, elected, false)
	want := "HPUB idle 83 83\r\nNATS/1.0 408 Request Timeout\r\nNats-Pending-Messages: 100\r\nNats-Pending-Bytes: 0\r\n\r\n\r\n"
	if said.String() != want {
		t.Errorf("said %q, want %q", &said, want)
	}
}

// nats.js has replaced its consumer, and asks only for what it does not still expect from the old one.
func TestCountOfNATSJSIsCorrected(t *testing.T) {
	nodes := startServers(t)
	awaitLook(nodes)
	conn := nodes[0].jetStream(t).Conn()
	create(t, nodes, orderedConfig("o_1"))
	create(t, nodes, orderedConfig("o_2"))
	ask(t, conn, "o_1", subscribe(t, conn, "inbox.1"), 400)
	inbox := subscribe(t, conn, "inbox.2")
	ask(t, conn, "o_2", inbox, 30)
	expect(t, inbox, status("100", "370"))
}

// The watchers listen to all pull requests, so nats-server no longer says that nobody does.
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
	if host.JetStreamIsLeader() || host.JetStreamIsStreamLeader(server.DEFAULT_GLOBAL_ACCOUNT, "S") || !followsOthers(host.Server.Server) {
		t.Error("the server still leads, or knows no successor")
	}
	host.kill(t, others)
	split(t, others, func(n *node) bool { return leads(n.Server.Server, consumerName{"S", "d"}) })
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
