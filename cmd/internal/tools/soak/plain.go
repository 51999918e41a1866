package soak

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// OrderSummary says in which order a NATS subscriber has received the changes.
type OrderSummary struct {
	Messages int64
	Back     int64  // of them that did not come after all earlier changes
	Example  string `json:",omitempty"`
}

// rising checks that the zxids of a subscriber rise, and the indexes within a transaction. Any goroutine may use it.
type rising struct {
	mu     sync.Mutex // guards what follows
	last   int64
	index  int // the highest one in the transaction last
	counts OrderSummary
}

// see notes a message. It ignores all but changes of data.
func (r *rising) see(header nats.Header) {
	if header.Get("Grove-Kind") != "changed" {
		return
	}
	zxid, _ := strconv.ParseInt(header.Get("Grove-Zxid"), 10, 64) // an unreadable one goes back
	index, _ := strconv.Atoi(header.Get("Grove-Idx"))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.counts.Messages++
	if zxid < r.last || zxid == r.last && index <= r.index {
		r.counts.Back++
		r.counts.Example = cmp.Or(r.counts.Example, fmt.Sprintf("zxid %#x came after %#x", zxid, r.last))
		return
	}
	r.last, r.index = zxid, index
}

func (r *rising) summary() *OrderSummary {
	r.mu.Lock()
	defer r.mu.Unlock()
	counts := r.counts
	return &counts
}

// subscribe runs a plain subscriber of all changes until ctx ends. It misses those that are published while it reconnects.
func (e *events) subscribe(ctx context.Context) {
	for ; ctx.Err() == nil; sleep.For(ctx, 100*time.Millisecond) {
		closed := make(chan struct{})
		conn, err := e.connect(nats.ClosedHandler(func(*nats.Conn) { close(closed) }))
		if err != nil {
			continue
		}
		if _, err := conn.Subscribe("grove.changed.>", func(msg *nats.Msg) { e.plain.see(msg.Header) }); err == nil {
			select {
			case <-ctx.Done():
			case <-closed:
			}
		}
		conn.Close()
	}
}
