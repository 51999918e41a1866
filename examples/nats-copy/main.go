// Nats-copy keeps a copy of a subtree through NATS alone, and prints it as one line of JSON whenever it has changed.
//
//	nats-copy PATH [URL,URL...]
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/sdk/mirror"
	"github.com/grove-coordination/grove/sdk/mirror/natsmirror"
)

func main() {
	if len(os.Args) < 2 || len(os.Args) > 3 {
		log.Fatal("usage: nats-copy PATH [URL,URL...]")
	}
	said := map[string]bool{} // the causes since the last connection; nats.go runs one handler at a time
	report := func(_ *nats.Conn, err error) {
		if !said[err.Error()] {
			log.Print("cannot connect, trying again: ", err)
		}
		said[err.Error()] = true
	}
	conn, err := nats.Connect(strings.Join(os.Args[2:], ""), nats.MaxReconnects(-1), nats.RetryOnFailedConnect(true),
		nats.ReconnectErrHandler(report), nats.ReconnectHandler(func(*nats.Conn) { clear(said) }),
		// With these times the client soon leaves a member that has died or hangs.
		nats.Timeout(5*time.Second), nats.ReconnectWait(500*time.Millisecond), nats.PingInterval(2*time.Second))
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(mirror.Keep(context.Background(), natsmirror.Source(conn, ""), os.Args[1], show))
}

// show prints the copy.
func show(update mirror.Update) error {
	texts := map[string]string{}
	for path, data := range update.Nodes {
		texts[path] = string(data)
	}
	return json.NewEncoder(os.Stdout).Encode(texts)
}
