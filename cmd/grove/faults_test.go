package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/recipes"
)

// Clients write through every server. The leader is killed, twice, and comes back; nothing that was acknowledged is
// missing on any server afterwards, and each writer's nodes are in its order.
func TestKillingTheLeaderLosesNothing(t *testing.T) {
	t.Parallel()
	e := newEnsemble(t)
	e.leader()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	writers := make([]*writer, 6)
	var running sync.WaitGroup
	for i := range writers {
		w := &writer{conn: connect(t, e.servers[i%3].zookeeper, e.servers[(i+1)%3].zookeeper, e.servers[(i+2)%3].zookeeper), root: fmt.Sprintf("/w%d", i)}
		w.begin(t)
		writers[i] = w
		running.Go(func() { w.run(ctx) })
	}
	for range 2 {
		progress(t, writers)
		leader := e.leader()
		for _, w := range writers {
			w.pace.hurry()
		}
		progress(t, writers[:1])
		e.kill(leader)
		progress(t, writers)
		e.start(leader)
		e.leader()
	}
	progress(t, writers)
	stop()
	running.Wait()
	total := 0
	for _, s := range e.servers {
		reader := connect(t, s.zookeeper)
		eventually(t, s.id+" is up to date", func() bool { _, err := reader.Sync("/"); return err == nil })
		for _, w := range writers {
			total += w.check(t, s.id, reader)
		}
	}
	t.Logf("%d acknowledged writes found on %d servers, none lost", total/len(e.servers), len(e.servers))
}

// pace lets a client write at full speed around a fault, and slowly while the test only waits.
type pace struct{ quickWrites atomic.Int64 }

func (p *pace) hurry() { p.quickWrites.Store(300) }

func (p *pace) wait() {
	if p.quickWrites.Add(-1) < 0 {
		<-time.After(10 * time.Millisecond)
	}
}

// writer creates numbered nodes, one after the other.
type writer struct {
	conn *zk.Conn
	root string
	pace pace

	mu           sync.Mutex // guards acknowledged
	acknowledged []string
}

func (w *writer) begin(t *testing.T) {
	t.Helper()
	eventually(t, w.root+" is created", func() bool {
		_, err := w.conn.Create(w.root, nil, 0, zk.WorldACL(zk.PermAll))
		return err == nil || errors.Is(err, zk.ErrNodeExists)
	})
}

func (w *writer) run(ctx context.Context) {
	for number := 0; ctx.Err() == nil; number++ {
		w.pace.wait()
		name := fmt.Sprintf("%06d", number)
		if _, err := w.conn.Create(w.root+"/"+name, []byte(name), 0, zk.WorldACL(zk.PermAll)); err != nil {
			continue // not acknowledged; it may be there or not
		}
		w.mu.Lock()
		w.acknowledged = append(w.acknowledged, name)
		w.mu.Unlock()
	}
}

func (w *writer) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.acknowledged)
}

// check finds every acknowledged node on one server, created in the order of their numbers.
func (w *writer) check(t *testing.T, id string, reader *zk.Conn) int {
	t.Helper()
	var last int64
	for _, name := range w.acknowledged {
		var data []byte
		var stat *zk.Stat
		var err error
		eventually(t, id+" answers", func() bool { // an election closes the connection
			data, stat, err = reader.Get(w.root + "/" + name)
			return !errors.Is(err, zk.ErrConnectionClosed) && !errors.Is(err, zk.ErrNoServer)
		})
		switch {
		case errors.Is(err, zk.ErrNoNode):
			t.Errorf("%s: %s/%s was acknowledged and is lost", id, w.root, name)
		case err != nil:
			t.Fatalf("%s: get %s/%s: %v", id, w.root, name, err)
		case string(data) != name || stat.Czxid <= last:
			t.Errorf("%s: %s/%s holds %q, created at zxid %#x after %#x", id, w.root, name, data, stat.Czxid, last)
		default:
			last = stat.Czxid
		}
	}
	return len(w.acknowledged)
}

// progress waits until every writer has had more writes acknowledged.
func progress(t *testing.T, writers []*writer) {
	t.Helper()
	before := make([]int, len(writers))
	for i, w := range writers {
		before[i] = w.count()
	}
	for i, w := range writers {
		eventually(t, w.root+" is written", func() bool { return w.count() >= before[i]+20 })
	}
}

// steady is a client with one session that writes one thing after the other.
type steady struct {
	client *client.Client
	path   string
	pace   pace
	wrote  atomic.Int64
	failed atomic.Int64
}

func (s *steady) run(ctx context.Context) {
	for ; ctx.Err() == nil; s.pace.wait() {
		if _, err := s.client.Set(context.WithoutCancel(ctx), s.path, nil, sdk.AnyVersion); err != nil {
			s.failed.Add(1)
		} else {
			s.wrote.Add(1)
		}
	}
}

// holder is a program that gets a lock again and again, and works with it. It prints "got TOKEN" when it has the lock,
// and "work TOKEN" for each request to what the lock protects. Its arguments are the servers.
func holder() {
	config := client.Config{Servers: os.Args[1:], Timeout: 4 * time.Second}
	tick := time.NewTicker(10 * time.Millisecond)
	err := client.Run(context.Background(), config, func(ctx context.Context, c *client.Client) error {
		lock := recipes.Lock{Client: c, Path: "/lock"}
		for ctx.Err() == nil {
			_ = lock.Do(ctx, func(ctx context.Context, token int64) error { // it tries again after an error
				fmt.Println("got", token)
				for range 20 {
					<-tick.C
					if ctx.Err() != nil {
						break
					}
					fmt.Println("work", token)
				}
				return nil
			})
		}
		return ctx.Err()
	})
	fmt.Println(err)
}
