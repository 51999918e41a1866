package zookeeper

import (
	"context"
	"runtime"
	"sync"
)

// Most connections have little to write, and their sockets take it at once. A few goroutines of the server write for all of
// them. That saves a stack for each connection, and an event for ten thousand clients does not wake ten thousand goroutines.
// A shared writer never waits for a client: where it would have to, the connection starts a writer of its own and keeps it.

// sharedWriters are these goroutines, and the outlets that have something to write.
type sharedWriters struct {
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
	for range runtime.GOMAXPROCS(0) {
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
	var outlets [16]*outlet
	for n := w.take(outlets[:]); n > 0; n = w.take(outlets[:]) {
		for _, o := range outlets[:n] {
			if !o.writeNow() {
				o.startWriter()
			}
		}
		clear(outlets[:n])
	}
}

// take waits for outlets and moves the oldest to dst; none when the writer is to end.
func (w *sharedWriters) take(dst []*outlet) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.queue) == 0 && !w.stopped {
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
	return n
}

// writeNow is writeReplies for a shared writer. It is false when the connection needs its own writer: the outlet is in use,
// the session has many messages or has ended, or the socket has not taken everything.
func (o *outlet) writeNow() bool {
	if !o.mu.TryLock() {
		return false
	}
	if o.hasWriter.Load() || o.ended != nil || o.closed.Load() || !o.takeToken() {
		o.mu.Unlock()
		return false
	}
	b := batches.Get().(*batch)
	n := o.poller.Poll(b.messages[:])
	o.ended = o.write(b, n, func(*batch) error { return nil })
	if rest := o.sendNow(b.out); len(rest) > 0 {
		go o.finish(b, rest)
		return false
	}
	defer o.mu.Unlock()
	defer b.release()
	return o.ended == nil && n < len(b.messages)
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

// finish sends the rest of a batch. It takes over the lock from writeNow, so nothing overtakes the rest, and the
// connection's writer, which needs the lock, ends after it.
func (o *outlet) finish(b *batch, rest []byte) {
	defer o.mu.Unlock()
	defer b.release()
	if err := o.send(rest); err != nil {
		o.ended = err
	}
}
