//go:build slow

package nats

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/sdk"
)

// Two adapters compete, each is stopped and started in turn, and the server goes away under them in mid-flight.
// It needs real time: on virtual time a wait would end only after the adapters have published everything.
func TestEveryChangeOnceThroughRestarts(t *testing.T) {
	Parallel(t)
	server, tree := newServer(t), newTree()
	js := server.js()
	start := func() *adapter { return run(t, configured(t, map[string]any{"url": server.url()}), tree) }
	adapters := []*adapter{start(), start()}
	for round := range 8 {
		had := stored(js)
		tree.grow(500)
		until(t, "on its way", func() bool { return stored(js) > had })
		switch round % 4 {
		case 1:
			server.stop()
			server.start()
		case 3:
			adapters[round/4].stop(t)
			adapters[round/4] = start()
		}
	}
	want := tree.wants()
	until(t, "all stored", func() bool { return stored(js) >= uint64(len(want)) })
	for _, a := range adapters {
		a.stop(t)
	}
	if err := compare(contents(t, js), want); err != nil {
		t.Error(err)
	}
}

// Much more than the window holds comes whole and in order.
func TestPublishesFastInOrder(t *testing.T) {
	Parallel(t)
	server, tree := newServer(t), newTree()
	tree.grow(5000)
	began := time.Now()
	run(t, configured(t, map[string]any{"url": server.url()}), tree)
	js := server.js()
	want := tree.wants()
	until(t, "all stored", func() bool { return stored(js) == uint64(len(want)) })
	t.Logf("%d changes in %v", len(want), time.Since(began).Round(time.Millisecond))
	got := contents(t, js)
	if !slices.Equal(got, want) {
		t.Error(compare(got, want))
	}
}

// forge publishes a message with all the headers of a change, as who knows of them would.
func forge(t *testing.T, js jetstream.JetStream, zxid int64, more ...string) {
	t.Helper()
	stray(t, js, "grove.created.forged", append([]string{
		message.HeaderZxid, fmt.Sprint(zxid), message.HeaderIndex, "0", message.HeaderSize, "1", message.HeaderKind, "created", message.HeaderPath, "/forged",
		message.HeaderSignature, Signature("a guess", 1, nil),
	}, more...)...)
}

// copied publishes a message of the stream once more, seal and all but its id.
func copied(t *testing.T, js jetstream.JetStream, sequence uint64) {
	t.Helper()
	stream, err := js.Stream(t.Context(), "GROVE")
	if err != nil {
		t.Fatal(err)
	}
	msg, err := stream.GetMsg(t.Context(), sequence)
	if err != nil {
		t.Fatal(err)
	}
	var header []string
	for name := range msg.Header {
		if name != message.HeaderID && name != jetstream.ExpectedLastSeqHeader && name != jetstream.ExpectedLastMsgIDHeader {
			header = append(header, name, msg.Header.Get(name))
		}
	}
	stray(t, js, msg.Subject, header...)
}

// Whatever others have published before the adapter starts, between two of its lives and while it runs, the stream has
// every change once and in order, and the adapter says how much it came upon.
func TestStraysArePassedOver(t *testing.T) {
	for name, publish := range map[string]func(*testing.T, jetstream.JetStream, *fakeTree){
		"one":  func(t *testing.T, js jetstream.JetStream, _ *fakeTree) { stray(t, js, "grove.hello") },
		"many": func(t *testing.T, js jetstream.JetStream, _ *fakeTree) { flood(t, js, 1200) }, // more than two of the largest ranges
		"a zxid to come": func(t *testing.T, js jetstream.JetStream, tree *fakeTree) {
			forge(t, js, tree.last()+3)
			forge(t, js, tree.last()+1)
		},
		"a zxid far away": func(t *testing.T, js jetstream.JetStream, _ *fakeTree) { forge(t, js, 1<<40) },
		"a zxid of old":   func(t *testing.T, js jetstream.JetStream, _ *fakeTree) { forge(t, js, 0) },
		"a zxid half done": func(t *testing.T, js jetstream.JetStream, tree *fakeTree) {
			forge(t, js, tree.last()+1, message.HeaderSize, "9")
		},
		"an announced snapshot": func(t *testing.T, js jetstream.JetStream, tree *fakeTree) {
			forge(t, js, tree.last(), message.HeaderSnapshot, "follows")
		},
		"ids to come": func(t *testing.T, js jetstream.JetStream, tree *fakeTree) {
			for zxid := tree.last() + 1; zxid < tree.last()+8; zxid++ {
				stray(t, js, "grove.hello", message.HeaderID, fmt.Sprintf("%x-0", zxid))
			}
		},
		"a copy": func(t *testing.T, js jetstream.JetStream, tree *fakeTree) {
			if tree.last() > 0 {
				copied(t, js, 7)
			}
		},
	} {
		natstest.Subtest(t, name, func(t *testing.T) {
			server, tree := newServer(t), newTree()
			js := server.js()
			createStream(t, js)
			publish(t, js, tree)
			start := func() *adapter { return run(t, configured(t, map[string]any{"url": server.url()}), tree) }
			for range 2 {
				a := start()
				tree.grow(10)
				complete(t, js, tree)
				publish(t, js, tree)
				tree.grow(10)
				complete(t, js, tree)
				if got := a.publisher.Stats().Foreign; name != "a copy" && got == 0 {
					t.Error("no stray is counted")
				}
				a.stop(t)
				publish(t, js, tree)
			}
		})
	}
}

// flood publishes so many strays, as fast as it can.
func flood(t *testing.T, js jetstream.JetStream, n int) {
	t.Helper()
	for i := range n {
		msg := nats.NewMsg("grove.created.flood")
		msg.Header.Set(headerStray, "yes")
		if i%2 == 0 {
			msg.Header.Set(message.HeaderZxid, fmt.Sprint(i))
		}
		if _, err := js.PublishMsgAsync(msg, jetstream.WithStallWait(time.Minute)); err != nil {
			t.Error(err)
		}
	}
	<-js.PublishAsyncComplete()
}

// Strays that come at any moment, between any two messages, cost time and nothing else, however many copies publish.
// It needs real time: on virtual time the adapters would finish before the first stray.
func TestStraysWhilePublishing(t *testing.T) {
	Parallel(t)
	server, tree := newServer(t), newTree()
	js := server.js()
	createStream(t, js)
	start := func() *adapter { return run(t, configured(t, map[string]any{"url": server.url()}), tree) }
	adapters := []*adapter{start(), start()}
	ctx, end := context.WithCancel(t.Context())
	const most = 1000 // on a machine that is busy, strays without end would leave room for nothing else
	ended := make(chan int, 1)
	go func() { // ends with ctx
		tick, strays := time.NewTicker(2*time.Millisecond), 0
		defer tick.Stop()
		for ; strays < most && ctx.Err() == nil; strays++ {
			<-tick.C
			if strays%3 == 0 {
				forge(t, js, int64(strays))
			} else {
				stray(t, js, fmt.Sprint("grove.n", strays))
			}
		}
		ended <- strays
	}()
	for round := range 6 {
		tree.grow(100)
		if round%2 == 1 {
			adapters[round/2%2].stop(t)
			adapters[round/2%2] = start()
		}
	}
	complete(t, js, tree)
	end()
	t.Logf("%d changes among %d strays", len(tree.wants()), <-ended)
	complete(t, js, tree)
	for _, a := range adapters {
		a.stop(t)
	}
}

// What the server would refuse for its size is cut, and says so; it must not stop what comes after.
func TestLargeDataAndPathAreCut(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		server, tree := newServer(t), newTree()
		run(t, configured(t, map[string]any{"url": server.url()}), tree)
		js := server.js()
		long := "/" + strings.Repeat("€", 16<<10)
		tree.add(
			sdk.Change{Kind: sdk.Changed, Path: "/large", Data: make([]byte, testPayload)},
			sdk.Change{Kind: sdk.Changed, Path: long, Data: []byte("x")},
			sdk.Change{Kind: sdk.Changed, Path: "/a"},
		)
		until(t, "all stored", func() bool { return stored(js) == 3 })
		stream, err := js.Stream(t.Context(), "GROVE")
		if err != nil {
			t.Fatal(err)
		}
		for i, want := range []struct{ cut, cutPath string }{{"true", ""}, {"", "true"}, {"", ""}} {
			msg, err := stream.GetMsg(t.Context(), uint64(i+1))
			if err != nil {
				t.Fatal(err)
			}
			if got := msg.Header.Get(message.HeaderTruncated); got != want.cut {
				t.Errorf("message %d: %s %q", i+1, message.HeaderTruncated, got)
			}
			if got := msg.Header.Get("Grove-Path-Truncated"); got != want.cutPath {
				t.Errorf("message %d: %s %q", i+1, "Grove-Path-Truncated", got)
			}
			if i == 0 && len(msg.Data) < testPayload-1024 {
				t.Errorf("cut to %d bytes", len(msg.Data))
			}
		}
	})
}
