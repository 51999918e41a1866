// Command workers runs each usual call of nats.go. ../teams.py describes its arguments and its output.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const (
	stream = "GROVE"
	bucket = "tree"
	wait   = 2 * time.Second
)

// reader is one call of the library.
type reader struct {
	js            jetstream.JetStream
	kind, subject string
	tuned         bool
}

func main() {
	login := nats.Token(os.Args[1])
	if user, password, ok := strings.Cut(os.Args[1], ":"); ok {
		login = nats.UserInfo(user, password)
	}
	prefix := nats.CustomInboxPrefix("_GROVE_PUSH")
	if os.Args[5] != "prefixed" {
		prefix = nil
	}
	conn, err := nats.Connect(os.Args[2], login, prefix, nats.DontRandomize(), nats.MaxReconnects(-1), nats.Timeout(5*wait),
		nats.ClosedHandler(func(conn *nats.Conn) { log.Fatal("the connection is closed: ", conn.LastError()) }),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { log.Print("error: ", err) }))
	if err != nil {
		log.Fatal(err)
	}
	js, err := jetstream.New(conn)
	if err != nil {
		log.Fatal(err)
	}
	for _, kind := range os.Args[5:] {
		r := reader{js: js, kind: kind, subject: os.Args[3], tuned: os.Args[4] == "tuned"}
		for err := r.start(); err != nil; err = r.start() {
			log.Printf("error: %s: %v", kind, err)
			time.Sleep(wait / 4)
		}
	}
	select {}
}

// start makes the call, and leaves the reading to the library.
func (r reader) start() (err error) {
	switch r.kind {
	case "plain":
		_, err = r.js.Conn().Subscribe(r.subject, r.show)
	case "group":
		_, err = r.js.Conn().QueueSubscribe(r.subject, r.name(), r.show)
	case "push", "queue":
		err = r.push()
	case "watch", "prefixed":
		err = r.watch()
	default:
		err = r.pull()
	}
	return err
}

func (r reader) name() string { return "go_" + r.kind }

func (r reader) show(msg *nats.Msg) {
	deliveries := uint64(1)
	if metadata, err := msg.Metadata(); err == nil {
		deliveries = metadata.NumDelivered
	}
	fmt.Println(r.kind, msg.Subject, deliveries, string(msg.Data))
}

func (r reader) pull() (err error) {
	ctx, config := context.Background(), jetstream.ConsumerConfig{Durable: r.name(), FilterSubject: r.subject}
	var options []jetstream.PullConsumeOpt
	if r.tuned {
		config.AckWait, config.MaxAckPending = wait, 1
		options = append(options, jetstream.PullExpiry(wait), jetstream.PullHeartbeat(wait/2))
	}
	var consumer jetstream.Consumer
	if r.kind == "ordered" {
		consumer, err = r.js.OrderedConsumer(ctx, stream, jetstream.OrderedConsumerConfig{FilterSubjects: []string{r.subject}})
	} else {
		consumer, err = r.js.CreateOrUpdateConsumer(ctx, stream, config)
	}
	if err != nil {
		return err
	}
	consuming, err := consumer.Consume(func(msg jetstream.Msg) {
		metadata, err := msg.Metadata()
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(r.kind, msg.Subject(), metadata.NumDelivered, string(msg.Data()))
		if r.kind != "ordered" {
			_ = msg.Ack() // or the message comes again
		}
	}, options...)
	if err == nil {
		go func() { // ends with the program
			<-consuming.Closed()
			log.Fatal("Consume has ended")
		}()
	}
	return err
}

// push uses the library's first interface, which chooses the inbox and acknowledges by itself.
func (r reader) push() error {
	js, err := r.js.Conn().JetStream()
	if err != nil {
		return err
	}
	group, options := "", []nats.SubOpt{nats.Durable(r.name())}
	if r.kind == "queue" {
		group = r.name()
	}
	if r.tuned {
		options = append(options, nats.AckWait(wait), nats.MaxAckPending(1))
	}
	_, err = js.QueueSubscribe(r.subject, group, r.show, options...)
	return err
}

func (r reader) watch() error {
	kv, err := r.js.KeyValue(context.Background(), bucket)
	if err != nil {
		return err
	}
	watcher, err := kv.WatchAll(context.Background())
	if err != nil {
		return err
	}
	go func() { // ends with the program
		for entry := range watcher.Updates() {
			if entry != nil {
				fmt.Println(r.kind, entry.Key(), 1, string(entry.Value()))
			}
		}
		log.Fatal("the watch has ended")
	}()
	return nil
}
