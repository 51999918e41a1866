//go:build slow

package subscribers

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/sdk/mirror/natsmirror"
)

const (
	events     = "grove.created.events.*"
	goArgument = "subscribe" // makes the test the program for nats.go
)

func TestMain(m *testing.M) {
	if len(os.Args) == 5 && os.Args[1] == goArgument {
		ackWait, _ := time.ParseDuration(os.Args[3] + "s") // the test has written the number
		subscribe(os.Args[2], ackWait, os.Args[4] == "grove")
		return
	}
	os.Exit(m.Run())
}

// durables has a durable consumer for each deliver policy.
var durables = map[string]jetstream.ConsumerConfig{
	"durable":             {},
	"durable-last":        {DeliverPolicy: jetstream.DeliverLastPolicy},
	"durable-new":         {DeliverPolicy: jetstream.DeliverNewPolicy},
	"durable-by-sequence": {DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: 1},
	"durable-by-time":     {DeliverPolicy: jetstream.DeliverByStartTimePolicy, OptStartTime: new(time.Unix(1e9, 0).UTC())},
	"durable-per-subject": {DeliverPolicy: jetstream.DeliverLastPerSubjectPolicy},
	"durable-one-by-one":  {MaxAckPending: 1},
}

// shortPulls has the settings that the manual recommends for short pauses.
var shortPulls = []jetstream.PullConsumeOpt{jetstream.PullExpiry(2 * time.Second), jetstream.PullHeartbeat(time.Second)}

// subscribe is the program for nats.go.
func subscribe(servers string, ackWait time.Duration, atGrove bool) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	start := func(name string, begin func(conn *nats.Conn, js jetstream.JetStream, got func(subject string)) error) {
		conn, err := nats.Connect(servers, nats.DisconnectErrHandler(func(*nats.Conn, error) { fmt.Println(name, "lost") }))
		var js jetstream.JetStream
		if err == nil {
			js, err = jetstream.New(conn)
		}
		if err == nil {
			err = begin(conn, js, func(subject string) { fmt.Println(name, subject[strings.LastIndexByte(subject, '.')+1:]) })
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, name, err)
			os.Exit(1)
		}
		fmt.Println(name, "ready")
	}
	go start("plain", func(conn *nats.Conn, _ jetstream.JetStream, got func(string)) error {
		if _, err := conn.Subscribe(events, func(msg *nats.Msg) { got(msg.Subject) }); err != nil {
			return err
		}
		return conn.Flush()
	})
	go start("ordered", func(_ *nats.Conn, js jetstream.JetStream, got func(string)) error {
		consumer, err := js.OrderedConsumer(ctx, "GROVE", jetstream.OrderedConsumerConfig{FilterSubjects: []string{events}})
		if err == nil {
			_, err = consumer.Consume(func(msg jetstream.Msg) { got(msg.Subject()) }, shortPulls...)
		}
		return err
	})
	for name, config := range durables {
		config.Durable, config.FilterSubject, config.AckWait = "go-"+name, events, ackWait
		options := slices.Clone(shortPulls)
		if config.MaxAckPending == 1 {
			options = append(options, jetstream.PullMaxMessages(1))
		}
		go start(name, func(_ *nats.Conn, js jetstream.JetStream, got func(string)) error {
			consumer, err := js.CreateOrUpdateConsumer(ctx, "GROVE", config)
			if err == nil {
				_, err = consumer.Consume(func(msg jetstream.Msg) { got(msg.Subject()); _ = msg.Ack() }, options...)
			}
			return err
		})
	}
	if !atGrove {
		<-ctx.Done()
		return
	}
	var library sync.WaitGroup
	defer library.Wait()
	start("durable-library", func(conn *nats.Conn, _ jetstream.JetStream, got func(string)) error {
		options := natsmirror.Options{OnGap: func() error { got("gap"); return nil }}
		library.Go(func() {
			err := natsmirror.Subscribe(ctx, conn, "go-durable-library", []string{"/events"}, options, func(c natsmirror.StreamChange) error {
				if event, ok := strings.CutPrefix(c.Path, "/events/"); ok {
					got(event)
				}
				return nil
			})
			if ctx.Err() == nil {
				log.Fatal(err)
			}
		})
		return nil
	})
}
