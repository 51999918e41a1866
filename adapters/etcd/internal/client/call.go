package client

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
)

// streamBuffers is what gRPC or TCP hold in both directions of a stream before its sender has to wait, in bytes.
const streamBuffers = 128 << 10

// Call is the memory of one request or stream. One goroutine may receive while another answers.
type Call struct {
	*Client
	method string
	urgent bool // it may use the client's reserve

	Wrote atomic.Bool // a write of the call has reached a session, and so may have been applied

	mu       sync.Mutex // guards the fields below
	kept     int        // its part of the client's
	request  *piece     // nil if it is small
	received int        // bytes of the request
	reply    *piece     // reserved for the next one; nil if it is small
	reserved int        // bytes of that
	inParts  bool       // see SendParts
	ended    bool
	lastsFor string // the user against whom kept counts too; see Lasts
}

type callKey struct{}

// urgentMethods keep or release leases and locks. A client has a reserve for them, which its other calls cannot take.
var urgentMethods = map[string]bool{"LeaseKeepAlive": true, "LeaseRevoke": true, "Unlock": true, "Resign": true}

// Begin starts a call of a method, and returns a context that has it. The peer in ctx must have the remote address of a
// connection from [Clients.Admit]. The call must be ended. The errors here and below are those of gRPC.
func Begin(ctx context.Context, method string) (context.Context, *Call, error) {
	from, _ := peer.FromContext(ctx)
	c := &Call{Client: from.Addr.(address).client, method: method, urgent: urgentMethods[method]}
	if err := c.Keep(callBytes); err != nil {
		return ctx, nil, err
	}
	return context.WithValue(ctx, callKey{}, c), c, nil
}

// CallOf returns the call in a context, or nil for the frontend's own work.
func CallOf(ctx context.Context) *Call {
	c, _ := ctx.Value(callKey{}).(*Call)
	return c
}

// Of returns the client of the call in a context, or nil.
func Of(ctx context.Context) *Client {
	if c := CallOf(ctx); c != nil {
		return c.Client
	}
	return nil
}

// End frees all but the replies that are on their way.
func (c *Call) End() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.Client.kept.add(-c.kept)
	_ = c.all.countLasting(c.lastsFor, -c.kept) // giving back never fails
	c.request.free()
	c.reply.free()
	c.ended = true
}

// Keep counts bytes until the call ends, or frees them if they are negative. It fails beyond the client's or user's limit.
func (c *Call) Keep(bytes int) error {
	limit := c.all.budget.ClientLimit() / 2
	if c.urgent {
		limit += limit / 2
	}
	if bytes > 0 && c.held()+int64(bytes) > limit {
		c.all.refused.Add(1)
		return status.Errorf(codes.ResourceExhausted,
			"etcdserver: too many requests: the calls, watchers and unread replies of one connection may take %d KiB", limit>>10)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended {
		return nil
	}
	err := c.all.countLasting(c.lastsFor, bytes)
	if err == nil {
		c.kept += bytes
		c.Client.kept.add(bytes)
	}
	return err
}

// Crowded reports whether the client has used half of its reserve. An urgent call then leaves the rest to the others.
func (c *Call) Crowded() bool { return c.held() > c.all.budget.ClientLimit()/8*5 }

// held returns the client's bytes that Keep limits.
func (c *Call) held() int64 { return c.Client.kept.bytes.Load() + c.unread.bytes.Load() }

// Receive waits until there is room for the rest of a large request, of which the frontend has read [Small] bytes.
func (c *Call) Receive(ctx context.Context, size int) error {
	p := c.requests.try(sdk.ForRequest, size)
	if p == nil {
		err := c.Keep(streamBuffers)
		if err != nil {
			return err
		}
		p, err = c.requests.take(ctx, sdk.ForRequest, size)
		if _ = c.Keep(-streamBuffers); err != nil {
			return failure(err)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.request = p; c.ended {
		p.free()
	}
	return nil
}

// Received counts the only request of a call until that ends.
func (c *Call) Received(size int) error {
	c.mu.Lock()
	large := c.request
	c.received = size
	c.mu.Unlock()
	if large.note(sdk.ForWork, size); large != nil {
		return nil
	}
	return c.Keep(size)
}

// Forget frees a large request, and returns its size. The handler of a stream of requests keeps what it needs of each.
func (c *Call) Forget() (size int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.request != nil {
		c.request.free()
		c.request, size = nil, c.received
	}
	return size
}

// Linger makes way for the client's other large requests, because this call may wait for ever.
func (c *Call) Linger() error { return c.Keep(c.Forget()) }

// TryReserve reports whether the handler may build a reply of about a size now. If not, it calls Reserve and looks again.
func (c *Call) TryReserve(size int) bool {
	if size <= Small {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case size <= c.reserved:
		return true
	case size <= c.MaxReply() && c.reply == nil:
		c.reply = c.replies.try(sdk.ForWork, size)
	case size > c.MaxReply() || !c.reply.grow(sdk.ForWork, size):
		c.reply.free() // a call that waits holds nothing
		c.reply = nil
	}
	c.reserved = 0
	if c.reply != nil {
		c.reserved = size
	}
	return c.reply != nil
}

// TryReserveInShare works like TryReserve, and also fails for more than half of one client's memory.
func (c *Call) TryReserveInShare(size int) bool {
	return int64(size) <= c.all.budget.ClientLimit()/2 && c.TryReserve(size)
}

// Unreserve frees what is reserved, if no reply has used it.
func (c *Call) Unreserve() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reply.free()
	c.reply, c.reserved = nil, 0
}

// Reserve waits until there is room for a reply.
func (c *Call) Reserve(ctx context.Context, size int) error {
	if c.TryReserve(size) {
		return nil
	}
	if size > c.MaxReply() {
		return c.refuse(&budget.TooLarge{Bytes: size, Limit: c.MaxReply()})
	}
	p, err := c.replies.take(ctx, sdk.ForWork, size)
	if err != nil {
		return failure(err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reply, c.reserved = p, size
	return nil
}

// MaxReply implements budget.Reserver. By default all keys together are smaller, but a transaction can repeat them.
func (c *Call) MaxReply() int { return int(min(2*c.all.budget.Limit(), math.MaxInt)) }

// Read calls a function that reads from the host, which reserves the memory of the reply in this call. See [budget.Do].
func (c *Call) Read(ctx context.Context, read func(context.Context) error) error {
	err := budget.Do(ctx, c, read)
	if tooLarge, ok := errors.AsType[*budget.TooLarge](err); ok {
		return c.refuse(tooLarge)
	}
	return err
}

func (c *Call) refuse(why *budget.TooLarge) error {
	c.all.refused.Add(1)
	user := c.account.User()
	if user != "" {
		return failure(fmt.Errorf("%w for a client of the user %s", why, user))
	}
	return failure(why)
}

// Reply waits until there is room for a reply, and counts it as unread until the first call of sent. So long it also keeps
// what was reserved for the result.
func (c *Call) Reply(ctx context.Context, size int) (sent func(), err error) {
	_, sent, err = c.takeReply(ctx, size, sdk.ForReply)
	return sent, err
}

// takeReply works like Reply, and also returns the piece of a large reply, which has a use.
func (c *Call) takeReply(ctx context.Context, size int, use sdk.MemoryUse) (_ *piece, sent func(), err error) {
	if size <= Small {
		c.unread.add(size)
		return nil, sync.OnceFunc(func() { c.unread.add(-size) }), nil
	}
	c.mu.Lock()
	reserved, inParts := c.reserved, c.inParts
	c.mu.Unlock()
	if inParts {
		return nil, func() {}, nil
	}
	if size > 2*reserved { // otherwise the result that waits would take more than the reply adds
		if err := c.Reserve(ctx, size); err != nil {
			return nil, nil, err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.reply
	p.note(use, max(size, c.reserved))
	c.reply, c.reserved = nil, 0
	return p, p.free, nil
}

// SendParts calls a function that sends the first parts of a result. Meanwhile the whole result counts as unread.
func (c *Call) SendParts(send func() error) error {
	c.setInParts(true)
	defer c.setInParts(false)
	return send()
}

func (c *Call) setInParts(on bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.inParts = on && c.reply != nil
	c.reply.note(sdk.ForReply, c.reserved)
}

// Send calls a function that sends a message of a stream. While that waits, the stream's buffers are full and unread.
func (c *Call) Send(send func() error) error {
	c.blocked.add(streamBuffers)
	defer c.blocked.add(-streamBuffers)
	return send()
}

func failure(err error) error {
	if errors.Is(err, sdk.ErrOverwhelmed) {
		return status.Error(codes.ResourceExhausted, "etcdserver: "+err.Error())
	}
	return status.FromContextError(err).Err()
}
