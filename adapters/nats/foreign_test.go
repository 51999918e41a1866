package nats

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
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

// What somebody has taken out of the stream again, where it lets him, is nothing to wait for.
func TestStraysThatWereDeleted(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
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
	})
}

// A secret keeps out also who knows how seals are made. Without one he is believed, and changes are skipped.
func TestSecretKeepsForgersOut(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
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
	})
}
