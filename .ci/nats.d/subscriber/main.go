// Command subscriber runs a subscription of the Go library. ../subscriptions.py describes its arguments and its output.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/sdk/mirror/natsmirror"
)

func say(event ...any) { _ = json.NewEncoder(os.Stdout).Encode(event) } // the check notices a missing line

func main() {
	user, password, _ := strings.Cut(os.Args[1], ":")
	name, mode, fault := os.Args[3], os.Args[4], os.Args[5]
	connect := nats.Connect
	if mode == "batch" { // it has unsent data when its member hangs
		connect = natsmirror.Connect
	}
	conn, err := connect(os.Args[2], nats.UserInfo(user, password), nats.DontRandomize(), nats.MaxReconnects(-1),
		nats.ReconnectHandler(func(*nats.Conn) { say("moved") }))
	if err != nil {
		log.Fatal(err)
	}
	go func() {
		if n, _ := os.Stdin.Read(make([]byte, 1)); n > 0 {
			for range 16 {
				_ = conn.Publish("flood", make([]byte, 1<<20)) // the member reads nothing
			}
		}
	}()
	options := natsmirror.Options{Pool: mode == "pool", OnGap: func() error {
		if say("gap"); fault == "gap" {
			os.Exit(1)
		}
		return nil
	}}
	handle := func(changes []natsmirror.StreamChange) error {
		say("call", len(changes))
		for _, c := range changes {
			say("change", c.Kind.String(), c.Path, string(c.Data), c.ID, c.Zxid, c.Deliveries)
			if string(c.Data) == fault {
				return errors.New("the handler fails")
			} else if string(c.Data) == "slow" {
				time.Sleep(8 * time.Second)
				say("finished")
			}
		}
		return nil
	}
	if mode == "batch" {
		options.Batch = 10
		log.Fatal(natsmirror.Subscribe(context.Background(), conn, name, os.Args[6:], options, handle))
	}
	log.Fatal(natsmirror.Subscribe(context.Background(), conn, name, os.Args[6:], options, func(c natsmirror.StreamChange) error {
		return handle([]natsmirror.StreamChange{c})
	}))
}
