// Nats-worker handles every change of Grove's nodes in order, also the changes that were made while it was stopped. It
// connects only to NATS, and Grove remembers the changes that are done. It is written to be copied: change the function
// work.
//
//	nats-worker [-url nats://127.0.0.1:4222] [-name NAME] [-n COUNT] [PATH...]
//
// Each PATH is the root of a subtree, such as /jobs. The default is the whole tree. With -n the program ends after COUNT
// changes. Several programs with the same NAME take turns, and keep the order.
//
// On a secured cluster the URL is tls://TOKEN@HOST:4222, and SSL_CERT_FILE names the authority. A token that is limited to a
// space gets the changes of that space.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/sdk/mirror/natsmirror"
)

func main() {
	url := flag.String("url", nats.DefaultURL, "NATS servers, separated by commas")
	name := flag.String("name", "worker", "name of the subscription, in which Grove remembers the changes that are done")
	count := flag.Int("n", 0, "end after this number of changes; 0: never")
	flag.Parse()
	paths := flag.Args()
	if len(paths) == 0 {
		paths = []string{"/"}
	}
	if err := run(*url, *name, paths, *count); err != nil && !errors.Is(err, context.Canceled) {
		fmt.Fprintln(os.Stderr, "nats-worker:", err)
		os.Exit(1)
	}
}

// run handles changes until count are done or a signal arrives.
func run(url, name string, paths []string, count int) error {
	conn, err := natsmirror.Connect(url)
	if err != nil {
		return fmt.Errorf("connect to %s: %w", url[strings.LastIndexByte(url, '@')+1:], err) // without the login
	}
	defer conn.Close()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	done := 0
	return natsmirror.Subscribe(ctx, conn, name, paths, natsmirror.Options{OnGap: reread}, func(change natsmirror.StreamChange) error {
		if err := work(change); err != nil {
			return err
		}
		done++
		if done == count {
			stop()
		}
		return nil
	})
}

// work handles a change. If it fails, the change comes again, to this program or to another one with the same name.
func work(change natsmirror.StreamChange) error {
	_, err := fmt.Printf("%s %s zxid=%d %q\n", change.Kind, change.Path, change.Zxid, change.Data)
	return err
}

// reread runs at the first start, and when changes may be missing, as after a restore. Read your nodes again here.
func reread() error {
	fmt.Fprintln(os.Stderr, "nats-worker: changes may be missing")
	return nil
}
