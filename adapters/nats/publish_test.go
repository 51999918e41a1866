package nats

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/sdk"
)

// stripping removes headers on the way: the fault that the tests plant to see that they would find it.
type stripping struct {
	publisher.Sender
	headers []string
}

func (s stripping) Send(w publisher.Wire) error {
	lines := slices.DeleteFunc(strings.SplitAfter(string(w.Header), "\n"), func(line string) bool {
		name, _, _ := strings.Cut(line, ":")
		return slices.Contains(s.headers, name)
	})
	w.Header = []byte(strings.Join(lines, ""))
	return s.Sender.Send(w)
}

// sleeping holds up the first message until it is woken.
type sleeping struct {
	publisher.Sender
	asleep, wake chan struct{}
	once         *sync.Once
}

func (s sleeping) Send(w publisher.Wire) error {
	s.once.Do(func() { close(s.asleep); <-s.wake })
	return s.Sender.Send(w)
}

// sleeper runs an adapter that falls asleep with its first message in its hands, lets another publish everything,
// and wakes it. The server's own look at message ids is kept out, as it forgets them after a while. It returns what
// is wrong with the stream then.
func sleeper(t *testing.T, strip ...string) error {
	server, tree := newServer(t), newTree()
	tree.grow(50)
	asleep, wake, tried := make(chan struct{}), make(chan struct{}), make(chan struct{})
	var once, again sync.Once
	attached := 0
	zombie := configured(t, map[string]any{"url": server.url()})
	zombie.wrapSender = func(p publisher.Sender) publisher.Sender {
		if attached++; attached == 2 { // what it woke up with has been answered
			again.Do(func() { close(tried) })
		}
		return sleeping{stripping{p, strip}, asleep, wake, &once}
	}
	a := run(t, zombie, tree)
	wakeUp := sync.OnceFunc(func() { close(wake) })
	defer wakeUp()
	<-asleep

	other := configured(t, map[string]any{"url": server.url()})
	other.wrapSender = func(p publisher.Sender) publisher.Sender {
		return stripping{p, []string{message.HeaderID, jetstream.ExpectedLastMsgIDHeader}}
	}
	b := run(t, other, tree)
	js := server.js()
	until(t, "the other has published all", func() bool { return stored(js) == uint64(len(tree.wants())) })
	wakeUp()
	<-tried
	a.stop(t)
	b.stop(t)
	return compare(contents(t, js), tree.wants())
}

func TestSleeperRepeatsNothing(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		if err := sleeper(t, message.HeaderID, jetstream.ExpectedLastMsgIDHeader); err != nil {
			t.Error(err)
		}
	})
}

func TestSleeperIsFoundWithoutTheFence(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		if err := sleeper(t, message.HeaderID, jetstream.ExpectedLastMsgIDHeader, jetstream.ExpectedLastSeqHeader); err == nil {
			t.Error("the fence was taken away, and nothing was found wrong")
		}
	})
}

// A server that has lost the end of its stream gets it again, behind what is left.
func TestServerThatLostItsTail(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		server, tree := newServer(t), newTree()
		all := func(js jetstream.JetStream) {
			t.Helper()
			until(t, "all stored", func() bool { return stored(js) == uint64(len(tree.wants())) })
		}
		tree.grow(300)
		a := run(t, configured(t, map[string]any{"url": server.url()}), tree)
		js := server.js()
		all(js)
		server.stop()
		early := t.TempDir()
		if err := os.CopyFS(early, os.DirFS(server.settings.StoreDir)); err != nil {
			t.Fatal(err)
		}
		server.start()
		tree.grow(300)
		all(js)
		server.stop()
		server.settings.StoreDir = early
		server.start()
		all(js)
		tree.grow(1)
		all(js)
		a.stop(t)
		if err := compare(contents(t, js), tree.wants()); err != nil {
			t.Error(err)
		}
	})
}

// door is closed now and then: whoever publishes waits before it, with a message in his hands.
type door struct {
	mu   sync.Mutex // guards shut
	shut chan struct{}
}

func (d *door) close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.shut == nil {
		d.shut = make(chan struct{})
	}
}

func (d *door) open() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.shut != nil {
		close(d.shut)
		d.shut = nil
	}
}

func (d *door) pass() {
	d.mu.Lock()
	shut := d.shut
	d.mu.Unlock()
	if shut != nil {
		<-shut
	}
}

// paused publishes through a door.
type paused struct {
	publisher.Sender
	door *door
}

func (p paused) Send(w publisher.Wire) error {
	p.door.pass()
	return p.Sender.Send(w)
}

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

// What passes the filter is published, and now and then, while nothing does, how far the adapter has looked; an adapter that
// comes back goes on there, although the feed has lost what passed.
func TestFilterAndProgress(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		server, tree := newServer(t), newTree()
		js := server.js()
		start := func() *adapter {
			f := configured(t, map[string]any{"url": server.url(), "paths": []string{"/app/**"}, "kinds": []string{"created"}})
			f.progressInterval = 0
			return run(t, f, tree)
		}
		a := start()
		tree.add(sdk.Change{Kind: sdk.Created, Path: "/other"}, sdk.Change{Kind: sdk.Created, Path: "/app/a"}, sdk.Change{Kind: sdk.Deleted, Path: "/app/b"})
		until(t, "the change is stored", func() bool { return stored(js) == 1 })
		tree.add(sdk.Change{Kind: sdk.Deleted, Path: "/app/a"})
		until(t, "progress is stored", func() bool { return stored(js) == 2 })
		a.stop(t)
		tree.compact(2)
		a = start()
		tree.add(sdk.Change{Kind: sdk.Created, Path: "/app/c"})
		until(t, "the next change is stored", func() bool { return stored(js) == 3 })
		a.stop(t)
		want := []string{`1 0/1 grove.created.app.a created ""`, `2 0/1 grove.progress progress ""`, `3 0/1 grove.created.app.c created ""`}
		if err := compare(contents(t, js), want); err != nil {
			t.Error(err)
		}
	})
}

// shown is a tree of which the core shows parts.
type shown struct {
	*fakeTree
	zxid  int64
	nodes []sdk.Change
}

func (s *shown) Snapshot(_ context.Context, path string) (sdk.Snapshot, error) {
	return &shot{shown: s, path: path}, nil
}

type shot struct {
	*shown
	path string
	next int
}

func (s *shot) Zxid() int64  { return s.zxid }
func (s *shot) Close() error { return nil }

func (s *shot) Next(_ context.Context, dst []sdk.Change) (n int, err error) {
	for ; n < len(dst) && s.next < len(s.nodes); s.next++ {
		if sdk.Below(s.nodes[s.next].Path, s.path) {
			dst[n] = s.nodes[s.next]
			n++
		}
	}
	if n == 0 {
		return 0, io.EOF
	}
	return n, nil
}

// A core that shows a moment is believed: the gap ends there, and what follows repeats nothing of it. One that was not
// shown to its end is shown again.
func TestGapEndsWithTheCoresSnapshot(t *testing.T) {
	for _, later := range []int64{20, 25} {
		natstest.Subtest(t, fmt.Sprint("at 20, then at ", later), func(t *testing.T) { gapWithSnapshot(t, later) })
	}
}

func gapWithSnapshot(t *testing.T, later int64) {
	t.Helper()
	server, tree := newServer(t), newTree()
	js := server.js()
	tree.leap(30, 10)
	host := &shown{fakeTree: tree, zxid: 20}
	for i := range 40 {
		host.nodes = append(host.nodes, sdk.Change{Kind: sdk.Created, Path: fmt.Sprint("/app/n", i), Data: []byte("d")})
	}
	host.nodes = append(host.nodes, sdk.Change{Path: "/grove/x"}, sdk.Change{Path: "/other"})
	settings := map[string]any{"url": server.url(), "paths": []string{"/app/**"}, "elect": false}
	broken := configured(t, settings)
	const begun = 7
	sender := &failing{left: begun} // one for all attempts, so that no message is under way when the adapter stops
	broken.wrapSender = func(p publisher.Sender) publisher.Sender { sender.Sender = p; return sender }
	a := run(t, broken, host)
	until(t, "the snapshot has begun", func() bool { return stored(js) == begun })
	a.stop(t)
	host.zxid = later
	a = run(t, configured(t, settings), host)
	tree.add(sdk.Change{Kind: sdk.Created, Path: "/app/last"})
	last := fmt.Sprintf("%d 0/1 grove.created.app.last", tree.last())
	var got []string
	until(t, "the last change is stored", func() bool {
		got = contents(t, js)
		return strings.HasPrefix(got[len(got)-1], last)
	})
	a.stop(t)
	if !strings.HasPrefix(got[0], "20 0/1 grove.gap") {
		t.Fatalf("begins with %s", got[0])
	}
	got = got[begun:]
	if later > 20 { // what the first gap does not tell of is missing too
		if want := fmt.Sprint(later, " 0/1 grove.gap"); !strings.HasPrefix(got[0], want) {
			t.Fatalf("goes on with %s, want %s", got[0], want)
		}
		got = got[1:]
	}
	for i := range 40 {
		if want := fmt.Sprintf(`%d 0/1 grove.snapshot.app.n%d snapshot "d"`, later, i); got[i] != want {
			t.Fatalf("node %d is %s, want %s", i, got[i], want)
		}
	}
	if got[40] != fmt.Sprint(later, ` 0/1 grove.snapshot snapshot ""`) || !strings.HasPrefix(got[41], fmt.Sprint(later+1, " ")) {
		t.Errorf("then come %s and %s", got[40], got[41])
	}
}

// A change that no message can hold is left out, and a mark stands in its place.
func TestSkippedChangeIsMarked(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		options := &server.Options{
			Host: "127.0.0.1", Port: server.RANDOM_PORT, NoSigs: true, MaxPayload: 1000,
			JetStream: true, StoreDir: t.TempDir(), JetStreamMaxStore: 1 << 60,
		}
		ns, err := server.NewServer(options)
		if err != nil {
			t.Fatal(err)
		}
		natstest.Listen(t, ns, options)
		ns.Start()
		t.Cleanup(func() { ns.Shutdown(); ns.WaitForShutdown() })
		tree := newTree()
		long := "/" + strings.Repeat("x", 950)
		tree.add(sdk.Change{Kind: sdk.Created, Path: "/a", Data: make([]byte, 900)}, sdk.Change{Kind: sdk.Created, Path: long}, sdk.Change{Kind: sdk.Created, Path: "/b"})
		a := run(t, configured(t, map[string]any{"url": ns.ClientURL()}), tree)
		js := jsAt(t, ns.ClientURL())
		until(t, "all stored and acknowledged", func() bool { return stored(js) == 3 && a.metrics(t.Context(), tree).Messages >= 3 })
		a.stop(t)
		got := contents(t, js)
		if !strings.HasPrefix(got[0], "1 0/3 grove.created.a created ") || got[1] != `1 1/3 grove.skipped skipped ""` || got[2] != `1 2/3 grove.created.b created ""` {
			t.Errorf("stored %q", got)
		}
		if m := a.metrics(t.Context(), tree); m.Skipped != 1 || m.Truncated != 1 || m.Messages != 3 || m.Zxid != 1 {
			t.Errorf("metrics %+v", m)
		}
	})
}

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
