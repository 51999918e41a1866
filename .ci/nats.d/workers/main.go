// Command workers runs each kind of consumer of nats.go. ../teams.py describes its arguments and its output.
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
	stream  = "GROVE"
	subject = "grove.created.*.*"
	wait    = 2 * time.Second
)

func main() {
	login := nats.Token(os.Args[1])
	if user, password, ok := strings.Cut(os.Args[1], ":"); ok {
		login = nats.UserInfo(user, password)
	}
	conn, err := nats.Connect(os.Args[2], login, nats.DontRandomize(), nats.MaxReconnects(-1), nats.Timeout(5*wait))
	if err != nil {
		log.Fatal(err)
	}
	js, err := jetstream.New(conn)
	if err != nil {
		log.Fatal(err)
	}
	for _, kind := range os.Args[3:] {
		for err := start(js, kind); err != nil; err = start(js, kind) {
			log.Printf("%s: %v", kind, err)
			time.Sleep(wait / 4)
		}
	}
	select {}
}

// start declares a consumer, and leaves the reading to the library.
func start(js jetstream.JetStream, kind string) error {
	ctx, name := context.Background(), "go_"+kind
	handle := func(msg jetstream.Msg) {
		fmt.Println(kind, string(msg.Data()))
		if kind != "ordered" {
			_ = msg.Ack() // or the message comes again
		}
	}
	var consumer jetstream.Consumer
	var err error
	switch kind {
	case "push", "queue":
		return startPush(js.Conn(), kind, name)
	case "ordered":
		consumer, err = js.OrderedConsumer(ctx, stream, jetstream.OrderedConsumerConfig{FilterSubjects: []string{subject}})
	default:
		consumer, err = js.CreateOrUpdateConsumer(ctx, stream,
			jetstream.ConsumerConfig{Durable: name, FilterSubject: subject, AckWait: wait, MaxAckPending: 1})
	}
	if err == nil {
		_, err = consumer.Consume(handle, jetstream.PullExpiry(wait), jetstream.PullHeartbeat(wait/2))
	}
	return err
}

// startPush uses the library's first interface, which chooses the inbox and acknowledges by itself.
func startPush(conn *nats.Conn, kind, name string) error {
	js, err := conn.JetStream()
	if err != nil {
		return err
	}
	group := ""
	if kind == "queue" {
		group = name
	}
	_, err = js.QueueSubscribe(subject, group, func(msg *nats.Msg) { fmt.Println(kind, string(msg.Data)) },
		nats.Durable(name), nats.AckWait(wait), nats.MaxAckPending(1))
	return err
}
