package client

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// call is one operation that waits for its reply.
type call struct {
	ctx      context.Context // the caller's
	xid      int32
	kind     sdk.OpKind
	path     string
	watch    watcher // nil for none
	sent     time.Time
	from, to int          // where its frame is in conn.out, until the writer takes that
	stage    atomic.Int32 // leaves callQueued once, so the caller and the writer agree on whether it was written

	done  chan struct{} // closed when what follows is set
	reply sdk.Message
	err   error
}

// The stages of a call.
const (
	callQueued    = iota
	callWritten   // the server may get it
	callWithdrawn // the server never gets it
)

// wait returns the reply, with its code as the error. When the context ends first, it withdraws a call that is still queued.
func (c *call) wait() (sdk.Message, error) {
	select {
	case <-c.done:
	case <-c.ctx.Done():
	}
	select {
	case <-c.done: // a reply that has arrived counts more than the end of the context
		return c.reply, c.err
	default:
		c.stage.CompareAndSwap(callQueued, callWithdrawn)
		return sdk.Message{}, c.ctx.Err()
	}
}

// claim marks the call as written and reports true, unless its context has ended. It also looks at the deadline,
// because after a pause of the process the writer can run before the context's timer.
func (c *call) claim() bool {
	deadline, limited := c.ctx.Deadline()
	if c.ctx.Err() != nil || limited && time.Until(deadline) <= 0 {
		return false
	}
	return c.stage.CompareAndSwap(callQueued, callWritten)
}

func (c *call) written() bool { return c.stage.Load() == callWritten }

// lost reports whether an error of wait says that the request was written and its reply did not arrive. The server itself
// never replies with a connection loss.
func (c *call) lost(err error) bool {
	return err != nil && c.written() &&
		(errors.Is(err, sdk.CodeConnectionLoss) || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded))
}

func (c *call) finish(err error) {
	c.err = err
	close(c.done)
}
