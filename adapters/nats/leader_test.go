package nats

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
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
	conn, err := nats.Connect(url, nats.MaxReconnects(-1), nats.ReconnectWait(10*time.Millisecond), nats.Timeout(time.Minute))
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

// isKnownAt reports whether a message that is published at another member arrives.
func (l listener) isKnownAt(a *adapter) bool {
	other := listenTo(l.t, a)
	defer other.conn.Close()
	subject := other.conn.NewInbox()
	if err := other.conn.Publish(subject, nil); err != nil {
		l.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(l.t.Context(), time.Second) // for all messages together: others keep arriving
	defer cancel()
	for {
		msg, err := l.sub.NextMsgWithContext(ctx)
		if err != nil || msg.Subject == subject {
			return err == nil
		}
	}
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
	Parallel(t)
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
	Parallel(t)
	tree, dir, early := newTree(), t.TempDir(), t.TempDir()
	start := func(dir string, change string) {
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
}

// ailing is the tree as a member sees it that the test can freeze, or whose change log has a hole.
type ailing struct {
	sdk.Host
	frozen *atomic.Bool  // the Grove server answers nothing
	floor  *atomic.Int64 // its change log begins after this zxid
}

func (h ailing) Status(ctx context.Context) (sdk.Status, error) {
	if h.frozen.Load() {
		<-ctx.Done()
		return sdk.Status{}, ctx.Err()
	}
	status, err := h.Host.Status(ctx)
	status.Floor = max(status.Floor, h.floor.Load())
	return status, err
}

func (h ailing) Follow(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
	if floor := h.floor.Load(); want.From < floor {
		return nil, &sdk.CompactedError{Floor: floor}
	}
	feed, err := h.Host.Follow(ctx, want)
	return ailingFeed{feed, h}, err
}

type ailingFeed struct {
	sdk.Feed
	host ailing
}

func (f ailingFeed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	n, err := f.Feed.Next(ctx, dst)
	if f.host.frozen.Load() {
		<-ctx.Done()
		return 0, ctx.Err()
	}
	if floor := f.host.floor.Load(); n > 0 && dst[0].Zxid <= floor {
		return 0, &sdk.CompactedError{Floor: floor}
	}
	return n, err
}

// trio is a fleet of three whose members the test can harm.
type trio struct {
	*fleet
	hosts  map[string]ailing
	refuse atomic.Bool
}

func openTrio(t *testing.T) *trio {
	f := &trio{fleet: openFleet(t, false), hosts: map[string]ailing{}}
	f.prepare = func(id string, frontend *Frontend, host sdk.Host) sdk.Host {
		frontend.wrapSender = func(s publisher.Sender) publisher.Sender { return refused{s, &f.refuse} }
		f.hosts[id] = ailing{host, new(atomic.Bool), new(atomic.Int64)}
		return f.hosts[id]
	}
	f.play("add 123")
	f.verify()
	return f
}

// publisher waits until the leader of the stream is the only member that says that it publishes, and returns its id.
func (f *trio) publisher() (leader string) {
	f.await(func(ctx context.Context, js jetstream.JetStream) error {
		stream, err := js.Stream(ctx, "GROVE")
		if err != nil {
			return err
		}
		leader = stream.CachedInfo().Cluster.Leader
		for id, a := range f.adapters {
			if m := a.metrics(ctx, f.tree); m.Publishes != (id == leader) || id != leader && !strings.HasSuffix(m.Where, "("+leader+" publishes)") {
				return fmt.Errorf("%q leads, and %s says %+v", leader, id, m)
			}
		}
		return nil
	})
	return leader
}

// create creates the next node, and returns its subject and zxid.
func (f *trio) create() (subject string, zxid int64) {
	session, err := treeclient.Open(f.t.Context(), f.tree)
	f.must(err)
	defer session.Close(f.t.Context())
	name := fmt.Sprintf("c%03d", f.written)
	result, err := session.Do(f.t.Context(), sdk.Op{Kind: sdk.OpCreate, Path: "/" + name, ACL: sdk.OpenACL()})
	f.must(err)
	f.written++
	return "grove.created." + name, result.Stat.Czxid
}

// The leader dies after subscribers have heard a change that the stream lacks. They hear it once, and also the next one,
// which is made while the stream has no leader.
func TestPlainSubscribersGoOnAfterTheLeaderIsKilled(t *testing.T) {
	t.Parallel()
	f := openTrio(t)
	victim := f.publisher()
	var listeners []listener
	for id, a := range f.adapters {
		if id != victim {
			l := listenTo(t, a)
			until(t, "the leader knows the subscription", func() bool { return l.isKnownAt(f.adapters[victim]) })
			listeners = append(listeners, l)
		}
	}
	f.refuse.Store(true)
	unstored, _ := f.create()
	for _, l := range listeners {
		same(t, "before the kill", l.upTo(unstored), []string{unstored})
	}
	f.kill(victim)
	f.refuse.Store(false)
	next, _ := f.create()
	for _, l := range listeners {
		same(t, "after the kill", l.upTo(next), []string{next})
	}
	f.consume()
	f.publisher()
}

func TestLeaderHandsOverWhenItsServerIsFrozen(t *testing.T) {
	t.Parallel()
	f := openTrio(t)
	victim := f.publisher()
	f.hosts[victim].frozen.Store(true)
	defer f.hosts[victim].frozen.Store(false)
	f.write()
	f.consume()
}

func TestLeaderHandsOverInsteadOfPublishingAGap(t *testing.T) {
	t.Parallel()
	f := openTrio(t)
	victim := f.publisher()
	f.refuse.Store(true)
	_, zxid := f.create()
	f.hosts[victim].floor.Store(zxid)
	until(t, "the leader has met the hole", func() bool { return f.adapters[victim].standby.Load() || f.gaps() > 0 })
	f.refuse.Store(false)
	if f.gaps() > 0 {
		t.Fatal("the leader publishes a gap")
	}
	f.verify()
}

func (f *trio) gaps() (n int64) {
	for _, a := range f.adapters {
		n += a.publisher.Stats().Gaps
	}
	return n
}
