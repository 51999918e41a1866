package zookeeper

import (
	"cmp"
	"context"
	"runtime"
	"sync"
	"sync/atomic"
)

// Most connections have little to write, and their sockets take it at once. A few goroutines of the server write for all of
// them. That saves a stack for each connection, and an event for ten thousand clients does not wake ten thousand goroutines.
// A shared writer never waits for a client: where it would have to, the connection starts a writer of its own and keeps it.

const (
	writeTogether = 16  // outlets in one turn of a writer
	longQueue     = 256 // outlets in the queue above which readers help
)

// processors is their number at the start of the program, which may use fewer for a while.
var processors = runtime.GOMAXPROCS(0)

// sharedWriters are these goroutines, and the outlets that have something to write.
type sharedWriters struct {
	long atomic.Bool // the queue had more than longQueue outlets after the last take

	mu      sync.Mutex // guards all below
	filled  sync.Cond  // the queue is not empty, or the writers are to end
	queue   []*outlet
	stopped bool
}

// start starts a writer for each processor. They end with ctx; a connection that ends starts its own writer.
func (w *sharedWriters) start(ctx context.Context, running *sync.WaitGroup) {
	w.filled.L = &w.mu
	context.AfterFunc(ctx, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.stopped = true
		w.filled.Broadcast()
	})
	for range processors {
		running.Go(w.run)
	}
}

// add queues an outlet. It does not wait.
func (w *sharedWriters) add(o *outlet) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stopped {
		o.startWriter()
		return
	}
	if w.queue = append(w.queue, o); len(w.queue) == 1 {
		w.filled.Signal()
	}
}

func (w *sharedWriters) run() {
	var outlets [writeTogether]*outlet
	for n := w.take(outlets[:], true); n > 0; n = w.take(outlets[:], true) {
		writeAll(outlets[:n])
	}
}

// help has a reader do a writer's turn while the queue is long. Clients that read a node again after its event would
// otherwise take the processors from the few writers, and delay the event for the other clients.
func (w *sharedWriters) help() {
	if w.long.Load() {
		var outlets [writeTogether]*outlet
		writeAll(outlets[:w.take(outlets[:], false)])
	}
}

// writeAll writes what the sessions of the outlets have ready, and clears the list. It waits for no client.
func writeAll(outlets []*outlet) {
	started := 0
	for _, o := range outlets {
		if o.atOnce != nil && o.mu.TryLock() {
			o.writeShared()
		} else {
			started++
			go o.writeLater()
		}
	}
	clear(outlets)
	if started > writeTogether/2 {
		runtime.Gosched() // or thousands of goroutines would be ready to run, and raft's would wait behind them
	}
}

// take moves the oldest outlets to dst. With wait it returns none only when the writer is to end.
func (w *sharedWriters) take(dst []*outlet, wait bool) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	for wait && len(w.queue) == 0 && !w.stopped {
		w.filled.Wait()
	}
	n := copy(dst, w.queue)
	clear(w.queue[:n])
	if n == len(w.queue) {
		w.queue = w.queue[:0]
	} else {
		w.queue = w.queue[n:]
		w.filled.Signal()
	}
	w.long.Store(len(w.queue) > longQueue)
	return n
}

// writeLater is writeShared for an outlet that is in use, or on which every write may wait, as with TLS. Only one such
// goroutine waits for the lock, because the session's token is not taken yet. It ends after the write that it waits for,
// which has a time limit.
func (o *outlet) writeLater() {
	o.mu.Lock()
	o.writeShared()
}

// writeShared is writeReplies for a shared writer. The caller has locked mu, and writeShared unlocks it. It starts the
// connection's own writer when the session has much to say or has ended, or the socket does not take everything.
func (o *outlet) writeShared() {
	if o.hasWriter.Load() || o.ended != nil || o.closed.Load() || !o.takeToken() {
		o.startWriter()
		o.mu.Unlock()
		return
	}
	b := batches.Get().(*batch)
	n := o.poller.Poll(b.messages[:])
	if n == len(b.messages) || encodedSize(b.messages[:n]) > fullBatch || mayExpand(b.messages[:n]) {
		go o.finish(b, func() error { return cmp.Or(o.write(b, n, o.flush), o.flush(b)) })
		return
	}
	last := o.write(b, n, func(*batch) error { return nil })
	if o.atOnce == nil { // this goroutine is that of writeLater, which may wait
		last = cmp.Or(o.flush(b), last)
	} else if rest := o.sendNow(b.out); len(rest) > 0 {
		go o.finish(b, func() error { return cmp.Or(o.send(rest), last) })
		return
	}
	if o.ended = last; last != nil {
		o.startWriter()
	}
	b.release()
	o.mu.Unlock()
}

// takeToken empties the session's channel, so that its next message queues the outlet again. It is false when the session
// has ended.
func (o *outlet) takeToken() (open bool) {
	select {
	case _, open = <-o.wake:
		return open
	default:
		return true
	}
}

// finish sends the rest of a batch, and starts the connection's own writer. It takes over the lock from writeShared, so
// nothing overtakes the rest.
func (o *outlet) finish(b *batch, rest func() error) {
	defer o.mu.Unlock()
	defer b.release()
	o.ended = rest()
	o.startWriter()
}
