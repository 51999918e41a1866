package nats_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// A restore leaves NATS with an empty directory.
func TestWatchContinuesInEachReplacedBucket(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		settings := map[string]any{"kv": "tree", "kv_path": "/app"}
		o := openTeams(t, settings)
		settings["listen"] = strings.TrimPrefix(o.url, "nats://")
		o.write("/app/a", "first")
		shows(t, o.url, map[string]string{"a": "first"})
		bucket, err := jetStream(t, connect(t, o.url, client.MaxReconnects(-1))).KeyValue(t.Context(), "tree")
		if err != nil {
			t.Fatal(err)
		}
		watch, err := bucket.WatchAll(t.Context(), jetstream.UpdatesOnly())
		if err != nil {
			t.Fatal(err)
		}
		var revision uint64
		receives := func(value string) {
			t.Helper()
			select {
			case entry := <-watch.Updates():
				if entry == nil || string(entry.Value()) != value || entry.Revision() <= revision || entry.Revision() >= 1<<53 {
					t.Fatalf("after revision %d the watch receives %+v, want %q", revision, entry, value)
				}
				revision = entry.Revision()
			case <-time.After(patience):
				t.Fatalf("the watch does not receive %q", value)
			}
		}
		for range 2 {
			o.write("/app/a", "changed")
			receives("changed")
			o.adapter.stop()
			o.write("/app/a", "restored")
			sleep.For(t.Context(), time.Second)
			o.serve(settings)
			receives("restored")
		}
	})
}

// memberWithoutQuorum cannot tell yet whether its cluster was restored.
type memberWithoutQuorum struct{ *core.Node }

func (m memberWithoutQuorum) Status(ctx context.Context) (sdk.Status, error) {
	status, err := m.Node.Status(ctx)
	status.Serving = false
	return status, err
}

func TestStreamOfAMemberWithoutQuorumReusesNoNumber(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		url := startServer(t, nil).ClientURL()
		start(t, memberWithoutQuorum{openNode(t, feed.Limits{})}, []string{"feed", "read"}, map[string]any{"url": url, "elect": false})
		conn := connect(t, url)
		await(t, "the stream exists", func() bool {
			_, err := jetStream(t, conn).Stream(t.Context(), "GROVE")
			return err == nil
		})
		if first := infoOfStream(t, conn).Config.FirstSeq; first <= 1 {
			t.Errorf("the stream begins at %d", first)
		}
	})
}

func infoOfStream(t *testing.T, conn *client.Conn) *jetstream.StreamInfo {
	t.Helper()
	stream, err := jetStream(t, conn).Stream(untilHang(t), "GROVE")
	if err != nil {
		t.Fatal(err)
	}
	return stream.CachedInfo()
}

// resumeAfter creates the consumer with which an ordered one continues after a message.
func resumeAfter(t *testing.T, conn *client.Conn, last jetstream.Msg, filters ...string) jetstream.Consumer {
	t.Helper()
	meta, err := last.Metadata()
	if err != nil || meta.Sequence.Stream >= 1<<53 {
		t.Fatal(meta, err)
	}
	c, err := jetStream(t, conn).CreateConsumer(untilHang(t), "GROVE", jetstream.ConsumerConfig{
		DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: meta.Sequence.Stream + 1, FilterSubjects: filters,
		InactiveThreshold: time.Hour,
	})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestReaderThatChangesItsStreamGetsAGapOrAnError(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		o.write("/open", "1")
		last := takes(t, declare(t, o.connect("ann"), "old", "grove.*.open"), "created.open=1")
		if first := infoOfStream(t, o.connect("")).State.FirstSeq; first != 1 {
			t.Errorf("the cluster's first stream begins at %d", first)
		}
		ann := o.connect("ann")
		o.setStream("ann", "/open")
		await(t, "the account's clients must reconnect", ann.IsClosed)
		reader := resumeAfter(t, o.connect("ann"), last)
		takes(t, reader, "created.open=1", "gap=")
		o.write("/open", "2")
		last = takes(t, reader, "changed.open=2")

		reader = resumeAfter(t, o.connect("ann"), last) // in the same stream
		sleep.For(t.Context(), 2*time.Second)
		o.write("/open", "3")
		takes(t, reader, "changed.open=3")

		_, err := resumeAfter(t, o.connect(""), last).Next(jetstream.FetchMaxWait(patience))
		if !errors.Is(err, jetstream.ErrConsumerDeleted) {
			t.Errorf("back on the shared stream, the reader gets %v", err)
		}
	})
}

func TestReaderResumesWithAGapAfterDamage(t *testing.T) {
	for damaged, want := range map[string][]string{
		"the folder": {"created.kept=second", "gap.kept="},
		"first":      {"created.kept=second", "gap.kept="},
		"second":     {"gap.kept="},
	} {
		natstest.Run(t, func(t *testing.T) {
			dir := t.TempDir()
			o := openTeams(t, map[string]any{"store_dir": dir, "paths": []string{"/a", "/kept", "/b"}})
			o.write("/a", "first")
			o.write("/kept", "second")
			o.write("/b", "1")
			o.write("/b", "2")
			old := declare(t, o.connect(""), "old", "grove.changed.b")
			last := takes(t, old, "changed.b=2")
			err := jetStream(t, o.connect("")).DeleteConsumer(untilHang(t), "GROVE", "old")
			o.adapter.stop()
			block := filepath.Join(dir, "jetstream/$G/streams/GROVE/msgs/1.blk")
			stored, unread := os.ReadFile(block)
			err = errors.Join(err, unread, os.WriteFile(block, bytes.Replace(stored, []byte(damaged), bytes.ToUpper([]byte(damaged)), 1), 0o600))
			if damaged == "the folder" {
				err = errors.Join(err, os.RemoveAll(filepath.Join(dir, "jetstream")))
			}
			if err != nil {
				t.Fatal(err)
			}
			o.serve(map[string]any{"store_dir": dir, "paths": []string{"/a", "/kept"}}) // so fewer messages come back
			keepsValues(t, o.connect(""), "first", "second")
			reader := resumeAfter(t, o.connect(""), last, "grove.*.kept")
			takes(t, reader, want...)
			o.write("/kept", "new")
			takes(t, reader, "changed.kept=new")
		})
	}
}

// readFrom starts a reader of /open at a sequence number, in one of the ways of nats.go. It returns a function that waits,
// and checks all that the reader has got since the last call.
func readFrom(t *testing.T, conn *client.Conn, way string, start uint64) (gets func(want string)) {
	js, got := jetStream(t, conn), make(chan string, 100)
	note := func(msg jetstream.Msg) { got <- strings.TrimPrefix(msg.Subject(), "grove.") }
	filters, policy := []string{"grove.*.open"}, jetstream.DeliverByStartSequencePolicy
	var c jetstream.Consumer
	var err error
	if way == "durable" {
		c, err = js.CreateConsumer(untilHang(t), "GROVE", jetstream.ConsumerConfig{
			Durable: "worker", FilterSubjects: filters, DeliverPolicy: policy, OptStartSeq: start, AckWait: time.Hour,
		})
	} else {
		c, err = js.OrderedConsumer(untilHang(t), "GROVE", jetstream.OrderedConsumerConfig{FilterSubjects: filters, DeliverPolicy: policy, OptStartSeq: start})
	}
	if err != nil {
		t.Fatal(err)
	}
	next := func() (jetstream.Msg, error) { return c.Next(jetstream.FetchMaxWait(2 * time.Second)) }
	switch way {
	case "Consume":
		consuming, err := c.Consume(note)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(consuming.Stop)
		next = nil
	case "Messages":
		messages, err := c.Messages()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(messages.Stop)
		next = func() (jetstream.Msg, error) { return messages.Next(jetstream.NextMaxWait(2 * time.Second)) }
	}
	return func(want string) {
		t.Helper()
		for end := time.Now().Add(15 * time.Second); time.Now().Before(end); sleep.For(t.Context(), 300*time.Millisecond) {
			if next == nil {
				continue
			}
			msg, err := next()
			if err == nil {
				note(msg)
			}
		}
		var all []string
		for len(got) > 0 {
			all = append(all, <-got)
		}
		if strings.Join(all, " ") != want {
			t.Errorf("%s from %d gets %q, want %q", way, start, all, want)
		}
	}
}

func TestReaderGetsAGapAlthoughNewChangesReachItsStart(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		o.write("/open", "1")
		sleep.For(t.Context(), time.Second)
		conn := o.connect("ann")
		gets := readFrom(t, conn, "Consume", infoOfStream(t, conn).State.LastSeq+3)
		sleep.For(t.Context(), time.Second)
		o.write("/open", "skipped")
		for i := range 3 {
			o.write("/other", fmt.Sprint(i))
		}
		gets("gap.open")
	})
}

func TestStreamsOfOneMomentShareNoNumbers(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		o.setStream("ann", "/open")
		saved := o.backUp()
		o.adapter.stop()
		o = restoreTeams(t, saved)
		o.serve(nil)
		own, shared := infoOfStream(t, o.connect("ann")).Config.FirstSeq, infoOfStream(t, o.connect("")).Config.FirstSeq
		if own < shared+1<<48 || own >= 1<<53 {
			t.Errorf("the account's stream begins at %d, and the shared one at %d", own, shared)
		}
	})
}

func TestConsumerWithSeveralFiltersGetsAGapOnce(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		o.setStream("ann", "/open")
		o.write("/open", "1")
		worker := declare(t, o.connect("ann"), "worker", "grove.gap", "grove.*.app", "grove.*.app.>", "grove.snapshot")
		o.setStream("ann", "/open", "/app")
		takes(t, worker, "gap=", "snapshot=")
	})
}

func TestReaderOfAReplacedExternalStreamGetsAGap(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openWithoutTeams(t, feed.Limits{})
		url := startServer(t, nil).ClientURL()
		await(t, "the adapter publishes", start(t, o.node, []string{"feed", "read"}, map[string]any{"url": url}).publishes)
		conn := connect(t, url)
		if err := jetStream(t, conn).DeleteStream(untilHang(t), "GROVE"); err != nil {
			t.Fatal(err)
		}
		o.write("/open", "1")
		sleep.For(t.Context(), 20*time.Second)
		readFrom(t, conn, "Consume", 50)("created.open gap.open")
	})
}

// ofNewerStream is a sequence number far beyond the end of each stream in a test.
const ofNewerStream = 1<<53 - 1000

func TestOrderedReaderFromANewerStreamGoesOnOrEnds(t *testing.T) {
	for name, login := range map[string]string{"no account": "", "shared stream": "ann", "own stream": "ann"} {
		natstest.Run(t, func(t *testing.T) {
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(name, err)
				}
			}
			o, inbox := openTeams(t, nil), "_GROVE_PUSH"
			o.write("/open", "1")
			if name == "own stream" {
				o.setStream("ann", "/open")
				inbox = "_INBOX"
			}
			conn := o.connect(login)
			conn.Opts.InboxPrefix = inbox
			js, err := conn.JetStream()
			must(err)
			pushed, err := js.SubscribeSync("grove.*.open", client.BindStream("GROVE"), client.OrderedConsumer(), client.StartSequence(ofNewerStream))
			must(err)
			for _, want := range []string{"grove.gap.open", "grove.changed.open", "grove.changed.open"} {
				msg, err := pushed.NextMsg(patience)
				must(err)
				if msg.Subject != want {
					t.Fatalf("%s: got %s, want %s", name, msg.Subject, want)
				}
				o.write("/open", "2")
			}

			c, err := jetStream(t, o.connect(login)).OrderedConsumer(untilHang(t), "GROVE", jetstream.OrderedConsumerConfig{
				DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: ofNewerStream,
				FilterSubjects: []string{"grove.changed.open"}, // no gap passes it
			})
			must(err)
			pulled, err := c.Messages()
			must(err)
			defer pulled.Stop()
			waiting := untilHang(t)
			_, err = pulled.Next(jetstream.NextContext(waiting))
			if err == nil || waiting.Err() != nil {
				t.Errorf("%s: the pull ends with %v", name, err)
			}
		})
	}
}
