package hold

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
)

func expectAnswer(t *testing.T, answers *nats.Subscription, part string) {
	t.Helper()
	if m, err := answers.NextMsg(hangTimeout); err != nil {
		t.Errorf("want an answer with %q, got %v", part, err)
	} else if !strings.Contains(string(m.Data), part) {
		t.Errorf("want an answer with %q, got %v %s", part, m.Header, m.Data)
	}
}

func withoutStandIn(f *fixture) { f.delays.survey = never }

// Requests from before the attachment wait for the filled stream, and keep their headers and their order.
func TestRequestsWaitForTheStream(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		f := newFixture(t, withoutStandIn)
		f.stop()
		f.server = must(embedded.Start(f.settings, slog.New(slog.DiscardHandler), nil))
		f.stop = f.server.Stop
		conn := f.connect("all")
		info, inLoginAccount := send(conn, "STREAM.INFO.GROVE", ""), send(f.connect("login"), "STREAM.INFO.GROVE", "")
		first, second := send(conn, "CONSUMER.MSG.NEXT.GROVE.c", ""), send(conn, "CONSUMER.MSG.NEXT.GROVE.c", "")
		nobody, demanding := send(conn, "CONSUMER.MSG.NEXT.GROVE.other", ""), must(conn.SubscribeSync(conn.NewInbox()))
		check(t, conn.PublishMsg(&nats.Msg{Subject: "$JS.API.INFO", Reply: demanding.Subject, Header: nats.Header{"Nats-Required-Api-Level": {"99"}}}))
		check(t, conn.FlushTimeout(hangTimeout))
		detach := must(f.Attach(f.server))
		defer detach()
		await(t, "the requests are held", func() bool { return f.requested.Load() == 6 })

		f.fill()
		must(f.own().CreateConsumer(t.Context(), "GROVE", jetstream.ConsumerConfig{Durable: "c"}))
		check(t, f.Release(t.Context()))
		expectAnswer(t, info, `"messages":6`)
		expectAnswer(t, inLoginAccount, `"messages":6`)
		expectAnswer(t, first, "1")
		expectAnswer(t, second, "2")
		expectAnswer(t, demanding, "minimum api level")
		if _, err := nobody.NextMsg(hangTimeout); !errors.Is(err, nats.ErrNoResponders) {
			t.Errorf("a pull for a missing consumer got %v", err)
		}
		if n := f.requested.Load(); n != 6 {
			t.Errorf("%d requests were held, but clients have sent 6", n)
		}
	})
}

// The server may close the connection on which the diverted requests arrive. Another one takes its place.
func TestHoldAfterLostConnection(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		f := newFixture(t, withoutStandIn)
		connections := must(f.server.NATS.Connz(nil)).Conns
		if len(connections) != 1 {
			t.Fatalf("the server has %d connections, want that of the diversion", len(connections))
		}
		check(t, f.server.NATS.DisconnectClientByID(connections[0].Cid))
		await(t, "another connection subscribes", func() bool {
			now := must(f.server.NATS.Connz(nil)).Conns
			return len(now) == 1 && now[0].Cid != connections[0].Cid && now[0].NumSubs == connections[0].NumSubs
		})
		info := send(f.connect("all"), "STREAM.INFO.GROVE", "")
		f.finish()
		expectAnswer(t, info, `"name":"GROVE"`)
	})
}

// No request waits for ever: JetStream gets it if the stream exists, and otherwise the client is told why not.
func TestWaitingEnds(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		f := newFixture(t, func(f *fixture) { f.delays.survey, f.delays.pass, f.delays.refuse = never, 0, 0 })
		conn := f.connect("all")
		expectAnswer(t, send(conn, "STREAM.INFO.GROVE", ""), "the stream is still being filled")
		f.finish()
		check(t, f.Hold())
		expectAnswer(t, send(conn, "STREAM.INFO.GROVE", ""), `"messages":7`)
	})
}

// The holder answers with the publisher's rights, so a client cannot name a subject of the server for the answer.
func TestAnswerIsNoRequest(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		f := newFixture(t, withoutStandIn)
		f.finish()
		check(t, f.Hold())
		conn := f.connect("all")
		const pull, body = "$JS.API.CONSUMER.MSG.NEXT.GROVE.none", `{"batch":1,"expires":1000000}`
		check(t, conn.PublishRequest(pull, "$JS.API.STREAM.DELETE.GROVE", []byte(body)))
		must(conn.Request(pull, []byte(body), hangTimeout)) // it expires after the first
		check(t, f.Release(t.Context()))
		if reply := must(conn.Request("$JS.API.STREAM.INFO.GROVE", nil, hangTimeout)); strings.Contains(string(reply.Data), `"error"`) {
			t.Errorf("the end of a pull request has deleted the stream: %s", reply.Data)
		}
	})
}

// A user may send the same requests whether they are diverted or not, and hears none of those of others.
func TestDiversionChangesNoRight(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		f := newFixture(t, withoutStandIn)
		isAllowed := func(user, subject string) bool {
			conn := f.connect(user, nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
			defer conn.Close()
			check(t, conn.PublishRequest(subject, conn.NewInbox(), nil))
			check(t, conn.FlushTimeout(hangTimeout))
			return conn.LastError() == nil
		}
		listener := f.connect("all")
		heard := must(listener.SubscribeSync(">"))
		check(t, listener.FlushTimeout(hangTimeout))
		for _, state := range []string{"diverted", "released"} {
			for name, want := range map[string]string{
				"STREAM.INFO.GROVE":            "[all listed login]",
				"STREAM.INFO.OTHER":            "[all login]",
				"STREAM.MSG.GET.GROVE":         "[all listed login]",
				"CONSUMER.DELETE.GROVE.mine":   "[all listed login]",
				"CONSUMER.DELETE.GROVE.theirs": "[all login]",
				"CONSUMER.PEER.REMOVE.GROVE.c": "[]",
				"STREAM.DELETE.GROVE":          "[]",
			} {
				for _, prefix := range []string{"$JS.API.", "$JS.HELD.ANOTHERMEMBER."} {
					var allowed []string
					for _, user := range []string{"all", "listed", "login", "denied"} {
						if isAllowed(user, prefix+name) {
							allowed = append(allowed, user)
						}
					}
					if fmt.Sprint(allowed) != want {
						t.Errorf("%s: %v may send %s%s, want %s", state, allowed, prefix, name, want)
					}
				}
			}
			if state == "diverted" {
				f.finish()
			}
		}
		check(t, listener.Publish("end", nil))
		for subject := ""; subject != "end"; {
			if subject = must(heard.NextMsg(hangTimeout)).Subject; strings.HasPrefix(subject, "$JS.") && !strings.HasPrefix(subject, "$JS.EVENT.") &&
				!strings.HasPrefix(subject, "$JS.SNAPSHOT.") {
				t.Errorf("a client has heard %s", subject)
			}
		}
	})
}
