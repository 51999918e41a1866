package nats

import (
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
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
