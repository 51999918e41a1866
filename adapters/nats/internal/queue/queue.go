// Package queue lets the requests of NATS clients wait within a limit of memory, and serves the clients in turn.
//
// NATS does not say who has sent a request, so [ClientOf] tells clients apart by their inboxes. The requests of one client
// keep their order. Nothing can slow a sender down, so a full queue refuses the newest requests of the client that
// holds most.
//
// One connection can use many inboxes, or none, and its writes must keep their order all the same. So a write also waits for
// the earlier writes of other clients:
//
//   - for those to the same path, above it and below it. A write without a reply subject counts as one to the root.
//   - for those from an inbox that may serve only one request.
//
// Each worker is a goroutine, which ends with [Queue.Close].
package queue

import (
	"container/list"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"
)

const (
	overhead    = 512 // bytes that a request takes beside its message
	inboxPrefix = 12  // characters that the names of the inboxes of one process have in common
)

// ErrFull says why a queue has refused a request.
var ErrFull = errors.New("this client has too many requests waiting; nothing was changed")

// Request is a message, and what to do with it. The queue calls one of the functions once, unless it is closed first.
type Request struct {
	Msg    *nats.Msg
	Serve  func()
	Refuse func() // must not wait

	// Scope returns the valid path at or below which the request writes, or "". It is nil for a read. The queue calls it
	// under its lock, and not for a request that it refuses at once.
	Scope func() string

	write *write // nil for a read
}

func (r *Request) size() int { return r.Msg.Size() + overhead }

// Queue holds the requests that wait. Many goroutines may use it at once.
type Queue struct {
	limit   int
	workers sync.WaitGroup

	mu      sync.Mutex // guards the fields below
	wake    *sync.Cond
	clients map[string]*client
	turns   []*client // those that wait for a worker
	largest *client   // the last one that had to give up a request
	order   order
	bytes   int
	closed  bool
}

// client holds the requests from one inbox. It is among the turns, or waits for its blocker, or a worker serves it.
type client struct {
	name    string
	waiting []Request
	bytes   int // of those that wait
	blocker *write
}

// ClientOf returns what the reply subjects of one client have in common. All requests without a reply count as one client.
func ClientOf(m *nats.Msg) string {
	name, isInbox := strings.CutPrefix(m.Reply, nats.InboxPrefix)
	if last := strings.LastIndexByte(name, '.'); last >= 0 {
		return name[:last]
	}
	if isInbox { // the client makes an inbox for each request
		return name[:min(len(name), inboxPrefix)]
	}
	return name
}

// hasSharedInbox reports whether a reply subject has the form with which a connection receives all its replies.
func hasSharedInbox(m *nats.Msg) bool {
	return strings.Contains(strings.TrimPrefix(m.Reply, nats.InboxPrefix), ".")
}

// New returns a queue in which limit bytes can wait, and which serves so many clients at a time. The queue must be closed.
func New(limit, workers int) *Queue {
	q := &Queue{limit: limit, clients: map[string]*client{}, order: order{lines: map[line]*list.List{}}}
	q.wake = sync.NewCond(&q.mu)
	for range workers {
		q.workers.Go(q.work)
	}
	return q
}

// Add lets a request wait for its turn. It does not wait itself.
func (q *Queue) Add(r Request) {
	for _, refused := range q.add(r) {
		refused.Refuse()
	}
}

func (q *Queue) add(r Request) (refused []Request) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return nil
	}
	name := ClientOf(r.Msg)
	c, known := q.clients[name]
	if !known {
		c = &client{name: name}
		q.clients[name], q.turns = c, append(q.turns, c)
		q.wake.Signal()
	}
	c.waiting, c.bytes, q.bytes = append(c.waiting, r), c.bytes+r.size(), q.bytes+r.size()
	for q.bytes > q.limit {
		refused = append(refused, q.dropNewest(q.holdsMost(c)))
	}
	if last := len(c.waiting) - 1; r.Scope != nil && last >= 0 && c.waiting[last].Msg == r.Msg {
		path := "/"
		if r.Msg.Reply != "" {
			path = r.Scope()
		}
		if path != "" {
			c.waiting[last].write = q.order.add(path, !known && !hasSharedInbox(r.Msg))
		}
	}
	return refused
}

// holdsMost returns the client with the most bytes waiting, and among equals the sender. It searches only if the last such
// client holds less than half the limit, so that a flood costs little. The caller holds mu, as for the next two.
func (q *Queue) holdsMost(sender *client) *client {
	if q.largest == nil || q.largest.bytes <= q.limit/2 {
		q.largest = sender
		for _, c := range q.clients {
			if c.bytes > q.largest.bytes {
				q.largest = c
			}
		}
	}
	return q.largest
}

func (q *Queue) dropNewest(c *client) Request {
	last := len(c.waiting) - 1
	r := c.waiting[last]
	c.waiting, c.bytes, q.bytes = slices.Delete(c.waiting, last, last+1), c.bytes-r.size(), q.bytes-r.size()
	if q.finish(r.write); last > 0 {
		return r
	}
	if w := c.blocker; w != nil {
		w.blocked = slices.DeleteFunc(w.blocked, func(other *client) bool { return other == c })
		delete(q.clients, c.name)
	} else if i := slices.Index(q.turns, c); i >= 0 {
		q.turns = slices.Delete(q.turns, i, i+1)
		delete(q.clients, c.name)
	}
	return r
}

// finish gives the clients that have waited for a write their turns. The write may be nil.
func (q *Queue) finish(w *write) {
	if w == nil {
		return
	}
	q.order.remove(w)
	for _, c := range w.blocked {
		c.blocker, q.turns = nil, append(q.turns, c)
		q.wake.Signal()
	}
}

// work serves one request of each client in turn, until the queue is closed.
func (q *Queue) work() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for !q.closed {
		if len(q.turns) == 0 {
			q.wake.Wait()
			continue
		}
		c := q.turns[0]
		r := c.waiting[0]
		if q.turns[0], q.turns = nil, q.turns[1:]; r.write != nil {
			if c.blocker = q.order.blocker(r.write); c.blocker != nil {
				c.blocker.blocked = append(c.blocker.blocked, c)
				continue
			}
		}
		c.waiting[0], c.waiting = Request{}, c.waiting[1:]
		c.bytes, q.bytes = c.bytes-r.size(), q.bytes-r.size()
		q.mu.Unlock()
		r.Serve()
		q.mu.Lock()
		if q.finish(r.write); len(c.waiting) > 0 {
			q.turns = append(q.turns, c)
		} else {
			delete(q.clients, c.name)
		}
	}
}

// Close drops the requests that wait, and returns when the others are served.
func (q *Queue) Close() {
	q.mu.Lock()
	q.closed = true
	q.wake.Broadcast()
	q.mu.Unlock()
	q.workers.Wait()
}
