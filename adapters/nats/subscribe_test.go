package nats_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/mirror/natsmirror"
)

// NATS replicates each pull, so the pulls of idle subscriptions cost most of an idle cluster's CPU time.
func TestIdleSubscriptionPullsOnceForEachCheck(t *testing.T) {
	for name, options := range map[string]natsmirror.Options{"single": {}, "batch": {Batch: 10}, "pool": {Pool: true}} {
		for _, login := range []string{"ann", "cat"} { // of an account's stream, and of the shared stream
			natstest.Subtest(t, name+" "+login, func(t *testing.T) {
				o := openTeams(t, map[string]any{"users": []string{"cat:" + password}})
				conn, events := o.connect(login), make(chan string, 100)
				options.OnGap = func() error { events <- "gap"; return nil }
				ctx, stop := context.WithCancel(t.Context())
				ended := make(chan error, 1)
				go func() {
					ended <- natsmirror.Subscribe(ctx, conn, "printer", []string{"/open"}, options, func(changes []natsmirror.StreamChange) error {
						for _, change := range changes {
							events <- fmt.Sprintf("%s=%s", change.Path, change.Data)
						}
						return nil
					})
				}()
				defer func() {
					stop()
					if err := <-ended; !errors.Is(err, context.Canceled) {
						t.Error(err)
					}
				}()
				gets := func(within time.Duration, want string) {
					t.Helper()
					time.Sleep(within)
					var got []string
					for len(events) > 0 {
						got = append(got, <-events)
					}
					if fmt.Sprint(got) != want {
						t.Fatalf("got %v, want %s", got, want)
					}
				}
				gets(20*time.Second, "[gap]")

				before := conn.Stats().OutMsgs
				gets(time.Minute, "[]")
				if sent := conn.Stats().OutMsgs - before; sent > 2*13 {
					t.Errorf("it has sent %d requests in a minute, want a check and a pull every 5 s", sent)
				}

				for i := range 3 {
					o.write("/open", fmt.Sprint(i))
				}
				gets(1500*time.Millisecond, "[/open=0 /open=1 /open=2]")
				gets(20*time.Second, "[]")

				js, _ := jetstream.New(conn) // it fails only for an option
				if err := js.DeleteConsumer(ctx, "GROVE", "printer"); err != nil {
					t.Fatal(err)
				}
				gets(7*time.Second, "[gap /open=0 /open=1 /open=2]")
			})
		}
	}
}

// A restore declares a consumer again with the paths that it had at the time of the backup.
func TestSubscriptionTellsARestoredConsumerFromATakeover(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, map[string]any{})
		conn, events, ended := o.connect("ann"), make(chan string, 100), make(chan error, 1)
		options := natsmirror.Options{OnGap: func() error { events <- "gap"; return nil }}
		go func() {
			ended <- natsmirror.Subscribe(t.Context(), conn, "printer", []string{"/open"}, options, func(change natsmirror.StreamChange) error {
				events <- string(change.Data)
				return nil
			})
		}()
		time.Sleep(22 * time.Second) // between two checks
		js, _ := jetstream.New(conn) // it fails only for an option
		earlier := jetstream.ConsumerConfig{Durable: "printer", FilterSubjects: []string{"grove.*.old", "grove.gap"}}

		err := js.DeleteConsumer(t.Context(), "GROVE", "printer")
		if err == nil {
			_, err = js.CreateConsumer(t.Context(), "GROVE", earlier)
		}
		if err != nil {
			t.Fatal(err)
		}
		o.write("/open", "new")
		time.Sleep(20 * time.Second)
		if len(ended) > 0 {
			t.Fatal("the restore has ended the subscription:", <-ended)
		}
		var got []string
		for len(events) > 0 {
			got = append(got, <-events)
		}
		if want := "[gap gap new]"; fmt.Sprint(got) != want {
			t.Errorf("got %v, want %s", got, want)
		}

		if _, err := js.UpdateConsumer(t.Context(), "GROVE", earlier); err != nil {
			t.Fatal(err)
		}
		time.Sleep(20 * time.Second)
		if len(ended) == 0 || !errors.Is(<-ended, sdk.CodeBadArguments) {
			t.Error("the subscription has not given way to a process with other paths")
		}
	})
}
