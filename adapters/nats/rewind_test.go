package nats_test

import (
	"testing"

	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
)

// ofNewerStream is a sequence number far beyond the end of each stream in a test.
const ofNewerStream = 1<<53 - 1000

func TestOrderedReaderFromANewerStreamGoesOnOrEnds(t *testing.T) {
	for name, login := range map[string]string{"no account": "", "shared stream": "ann", "own stream": "ann"} {
		natstest.Run(t, func(t *testing.T) {
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(name, err)
				}
			}
			o, inbox := openTeams(t, nil), "_GROVE_PUSH"
			o.write("/open", "1")
			if name == "own stream" {
				o.setStream("ann", "/open")
				inbox = "_INBOX"
			}
			conn := o.connect(login)
			conn.Opts.InboxPrefix = inbox
			js, err := conn.JetStream()
			must(err)
			pushed, err := js.SubscribeSync("grove.*.open", client.BindStream("GROVE"), client.OrderedConsumer(), client.StartSequence(ofNewerStream))
			must(err)
			for _, want := range []string{"grove.gap.open", "grove.changed.open", "grove.changed.open"} {
				msg, err := pushed.NextMsg(patience)
				must(err)
				if msg.Subject != want {
					t.Fatalf("%s: got %s, want %s", name, msg.Subject, want)
				}
				o.write("/open", "2")
			}

			c, err := jetStream(t, o.connect(login)).OrderedConsumer(untilHang(t), "GROVE", jetstream.OrderedConsumerConfig{
				DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: ofNewerStream,
				FilterSubjects: []string{"grove.changed.open"}, // no gap passes it
			})
			must(err)
			pulled, err := c.Messages()
			must(err)
			defer pulled.Stop()
			waiting := untilHang(t)
			_, err = pulled.Next(jetstream.NextContext(waiting))
			if err == nil || waiting.Err() != nil {
				t.Errorf("%s: the pull ends with %v", name, err)
			}
		})
	}
}
