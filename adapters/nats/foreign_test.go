package nats

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
)

// headerStray marks what the tests publish among the changes, for the tests alone.
const headerStray = "Test-Stray"

// stray publishes what is not the adapter's.
func stray(t *testing.T, js jetstream.JetStream, subject string, header ...string) {
	t.Helper()
	msg := nats.NewMsg(subject)
	msg.Header.Set(headerStray, "yes")
	for i := 0; i < len(header); i += 2 {
		msg.Header.Set(header[i], header[i+1])
	}
	if _, err := js.PublishMsg(context.WithoutCancel(t.Context()), msg, jetstream.WithRetryAttempts(0)); err != nil {
		t.Error(err)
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

// changes reads the stream without what the tests have put into it.
func changes(t *testing.T, js jetstream.JetStream) (list []string) {
	t.Helper()
	for _, msg := range messages(t, js) {
		if msg.Headers().Get(headerStray) == "" {
			list = append(list, digest(msg))
		}
	}
	return list
}

// complete waits until the stream has every change of the tree once and in order.
func complete(t *testing.T, js jetstream.JetStream, tree *fakeTree) {
	t.Helper()
	want := tree.wants()
	stream, err := js.Stream(t.Context(), "GROVE")
	if err != nil {
		t.Fatal(err)
	}
	last := strings.Fields(want[len(want)-1])[2]
	until(t, "the last change is stored", func() bool {
		_, err := stream.GetLastMsgForSubject(t.Context(), last)
		return err == nil
	})
	if err := compare(changes(t, js), want); err != nil {
		t.Fatal(err)
	}
}

func createStream(t *testing.T, js jetstream.JetStream) jetstream.Stream {
	t.Helper()
	stream, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "GROVE", Subjects: []string{"grove.>"}})
	if err != nil {
		t.Fatal(err)
	}
	return stream
}

// Whatever others have published before the adapter starts, between two of its lives and while it runs, the stream has
// every change once and in order, and the adapter says how much it came upon.
func TestStraysArePassedOver(t *testing.T) {
	Parallel(t)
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
		t.Run(name, func(t *testing.T) {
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

// What somebody has taken out of the stream again, where it lets him, is nothing to wait for.
func TestStraysThatWereDeleted(t *testing.T) {
	Parallel(t)
	server, tree := newServer(t), newTree()
	js := server.js()
	stream := createStream(t, js)
	tree.grow(10)
	a := run(t, configured(t, map[string]any{"url": server.url()}), tree)
	complete(t, js, tree)
	for range 3 {
		stray(t, js, "grove.hello")
	}
	a.stop(t)
	last := stream.CachedInfo().State.LastSeq + uint64(len(tree.wants())) + 3
	for _, sequence := range []uint64{last, last - 1} {
		if err := stream.DeleteMsg(t.Context(), sequence); err != nil {
			t.Fatal(err)
		}
	}
	tree.grow(10)
	a = run(t, configured(t, map[string]any{"url": server.url()}), tree)
	complete(t, js, tree)
	a.stop(t)
}

// A secret keeps out also who knows how seals are made. Without one he is believed, and changes are skipped.
func TestSecretKeepsForgersOut(t *testing.T) {
	Parallel(t)
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("sixteen letters."), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{"", secret} {
		server, tree := newServer(t), newTree()
		js := server.js()
		createStream(t, js)
		tree.grow(2)
		a := run(t, configured(t, map[string]any{"url": server.url(), "secret": file}), tree)
		complete(t, js, tree)
		a.stop(t)
		header := nats.Header{message.HeaderZxid: {"4"}, message.HeaderIndex: {"0"}, message.HeaderSize: {"1"}}
		stray(t, js, "grove.hello", message.HeaderZxid, "4", message.HeaderIndex, "0", message.HeaderSize, "1",
			message.HeaderSignature, Signature("GROVE", uint64(len(tree.wants())+1), header))
		tree.grow(20)
		a = run(t, configured(t, map[string]any{"url": server.url(), "secret": file}), tree)
		want := tree.wants()
		last := want[len(want)-1]
		until(t, "the last change is stored", func() bool { got := changes(t, js); return got[len(got)-1] == last })
		if err := compare(changes(t, js), want); (err == nil) != (file != "") {
			t.Errorf("secret %q: %v", file, err)
		}
		a.stop(t)
	}
}
