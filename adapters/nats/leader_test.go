package nats

import (
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/sdk"
)

// listener is a plain subscriber of all subjects.
type listener struct {
	t    *testing.T
	conn *nats.Conn
	sub  *nats.Subscription
}

func listenTo(t *testing.T, a *adapter) listener {
	t.Helper()
	var url string
	until(t, "the adapter is ready", func() bool {
		where, err := a.Ready()
		url, _, _ = strings.Cut(where, " ")
		return err == nil
	})
	conn, err := natstest.Connect(url, nats.MaxReconnects(-1), nats.ReconnectWait(10*time.Millisecond), nats.Timeout(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	sub, err := conn.SubscribeSync(">")
	if err != nil || conn.FlushTimeout(time.Minute) != nil {
		t.Fatal("no subscription:", err)
	}
	return listener{t, conn, sub}
}

// upTo returns the subjects of the changes and of Grove's private messages that arrive, until a subject has.
func (l listener) upTo(last string) (subjects []string) {
	l.t.Helper()
	for !slices.Contains(subjects, last) {
		msg, err := l.sub.NextMsg(hangTimeout(l.t))
		if err != nil {
			l.t.Fatalf("heard %v: %v", subjects, err)
		}
		if strings.HasPrefix(msg.Subject, "grove.") || strings.HasPrefix(msg.Subject, "_GROVE_INBOX") {
			subjects = append(subjects, msg.Subject)
		}
	}
	return subjects
}

// refused makes the stream reject the messages of an attempt, after plain subscribers have heard them.
type refused struct {
	publisher.Sender
	on *atomic.Bool
}

func (r refused) Send(w publisher.Wire) error {
	if r.on.Load() {
		w.Header = []byte(strings.Replace(string(w.Header), "\r\n", "\r\nNats-Expected-Stream: ANOTHER\r\n", 1))
	}
	return r.Sender.Send(w)
}

func created(path string) sdk.Change { return sdk.Change{Kind: sdk.Created, Path: path} }

func TestPlainSubscriberHearsARejectedBatchOnce(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		tree, f := newTree(), configured(t, map[string]any{"listen": "127.0.0.1:0", "store_dir": t.TempDir()})
		var refuse atomic.Bool
		var attempts atomic.Int32
		f.wrapSender = func(s publisher.Sender) publisher.Sender { attempts.Add(1); return refused{s, &refuse} }
		l := listenTo(t, run(t, f, tree))
		tree.add(created("/first"))
		until(t, "the first change is stored", func() bool { return f.publisher.Stats().Messages == 1 })
		refuse.Store(true)
		before := attempts.Load()
		tree.add(created("/a"), created("/b"))
		until(t, "the publisher has tried again", func() bool { return attempts.Load() > before+1 })
		refuse.Store(false)
		tree.add(created("/last"))
		same(t, "heard", l.upTo("grove.created.last"), []string{"grove.created.first", "grove.created.a", "grove.created.b", "grove.created.last"})
		until(t, "all is stored", func() bool { return f.publisher.Stats().Messages == 4 })
		js, err := jetstream.New(l.conn)
		if err != nil {
			t.Fatal(err)
		}
		if err := compare(contents(t, js), tree.wants()); err != nil {
			t.Error(err)
		}
	})
}

// held keeps an attempt from sending until the test opens a door.
func held(f *Frontend) *door {
	d := &door{}
	d.close()
	f.wrapSender = func(s publisher.Sender) publisher.Sender { return paused{s, d} }
	return d
}

// A power cut takes the end of the stream. A subscriber that is back in time does not hear those changes again.
func TestPlainSubscriberHearsNoRepeatAfterARestart(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		tree, dir, early := newTree(), t.TempDir(), t.TempDir()
		start := func(dir string, change string) {
			time.Sleep(time.Second) // the adapter tells by their time which changes are older than it is
			f := configured(t, map[string]any{"listen": "127.0.0.1:0", "store_dir": dir})
			door := held(f)
			defer door.open()
			a := run(t, f, tree)
			l := listenTo(t, a)
			tree.add(created("/" + change))
			door.open()
			same(t, "heard", l.upTo("grove.created."+change), []string{"grove.created." + change})
			js, err := jetstream.New(l.conn)
			if err != nil {
				t.Fatal(err)
			}
			until(t, "all is stored", func() bool { return stored(js) == uint64(len(tree.wants())) })
			if err := compare(contents(t, js), tree.wants()); err != nil {
				t.Error(err)
			}
			a.stop(t)
		}
		start(dir, "kept")
		if err := os.CopyFS(early, os.DirFS(dir)); err != nil {
			t.Fatal(err)
		}
		start(dir, "lost")
		start(early, "new")
	})
}
