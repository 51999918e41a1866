// Command consumer reads the changes below /written through a durable NATS consumer, and prints their subjects and those of gaps.
//
// It never recreates the consumer, so a lost consumer shows as missing lines, and a lost offset as repeated lines.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const (
	stream  = "GROVE"
	timeout = 5 * time.Second
)

func main() {
	url := flag.String("url", "", "`URL` of the NATS service")
	authority := flag.String("ca", "", "`FILE` with the certificate authority")
	login := flag.String("login", "", "`USER:PASSWORD` of an account")
	name := flag.String("name", "", "`NAME` of the consumer")
	create := flag.Bool("create", false, "create the consumer, and exit")
	wake := flag.Bool("wake", false, "ask for the stream, which makes Grove fill it, and exit")
	limit := flag.Int("n", -1, "exit after this number of acknowledged messages")
	flag.Parse()

	user, password, _ := strings.Cut(*login, ":")
	conn, err := nats.Connect(*url, nats.RootCAs(*authority), nats.UserInfo(user, password),
		nats.MaxReconnects(-1), nats.RetryOnFailedConnect(true))
	if err != nil {
		log.Fatal(err)
	}
	js, err := jetstream.New(conn)
	if err != nil {
		log.Fatal(err)
	}
	if *wake {
		if _, err := js.Stream(context.Background(), stream); err != nil {
			log.Fatal(err)
		}
		return
	}
	if *create {
		if _, err := js.CreateConsumer(context.Background(), stream, jetstream.ConsumerConfig{
			Durable: *name, FilterSubjects: []string{"grove.*.written.>", "grove.gap"}, MaxAckPending: 1, AckWait: timeout,
		}); err != nil {
			log.Fatal(err)
		}
		return
	}
	retry := time.Tick(time.Second)
	for count := 0; count != *limit; {
		if err := printNext(js, *name); err != nil {
			log.Print(err)
			<-retry
			continue
		}
		count++
	}
}

// printNext prints one message, and waits until the server has confirmed its acknowledgement.
func printNext(js jetstream.JetStream, name string) error {
	consumer, err := js.Consumer(context.Background(), stream, name)
	if err != nil {
		return err
	}
	message, err := consumer.Next(jetstream.FetchMaxWait(timeout))
	if err != nil {
		return err
	}
	fmt.Println(message.Subject())
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return message.DoubleAck(ctx)
}
