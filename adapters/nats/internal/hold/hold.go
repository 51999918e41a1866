package hold

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/backlog"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
)

const (
	maxWait = 10 * time.Second // of a request; longer than an election
	tick    = 50 * time.Millisecond
)

var errDetached = errors.New("no embedded NATS server runs")

// Config describes a Holder.
type Config struct {
	Stream    jetstream.StreamConfig
	Survey    func(context.Context) (*backlog.Index, error) // tells what the stream will hold
	Requested func()                                        // is called for each diverted request, and must not block; may be nil
	Log       *slog.Logger
}

// Holder keeps the diverted requests of an embedded server. It outlives the restarts of that server.
type Holder struct {
	config Config

	mu      sync.Mutex       // guards the fields below
	server  *embedded.Server // nil while none is attached
	waiting []*embedded.Request
	missing bool // the stream does not exist yet
}

// New returns a Holder without a server.
func New(c Config) *Holder { return &Holder{config: c} }

// Close frees what the Holder has. The caller must detach the server first.
func (h *Holder) Close() {}

// Attach begins to take the requests that a server has diverted since its start. The caller calls detach before it stops the
// server, which drops the requests that wait.
func (h *Holder) Attach(s *embedded.Server) (detach func(), err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.server != nil {
		return nil, errors.New("the requests of another embedded NATS server are still held")
	}
	h.server = s
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { h.run(ctx, s.Diversion().Requests()) })
	return sync.OnceFunc(func() {
		stop()
		running.Wait()
		h.mu.Lock()
		defer h.mu.Unlock()
		for _, r := range h.waiting {
			r.Done()
		}
		h.server, h.waiting = nil, nil
	}), nil
}

// run takes requests until ctx ends, and looks after them while any wait.
func (h *Holder) run(ctx context.Context, requests <-chan *embedded.Request) {
	var next <-chan time.Time // nil while there is nothing to look after
	for {
		select {
		case <-ctx.Done():
			return
		case r := <-requests:
			if h.config.Requested != nil {
				h.config.Requested()
			}
			if h.take(r); next == nil {
				next = time.After(tick)
			}
		case <-next:
			if next = nil; h.advance(time.Now()) {
				next = time.After(tick)
			}
		}
	}
}

func (h *Holder) take(r *embedded.Request) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.server.Diversion().IsOn() {
		h.waiting = append(h.waiting, r)
	} else {
		pass(r, time.Now())
	}
}

// advance deals with the requests that have waited long enough, and reports whether it must be called again.
func (h *Holder) advance(now time.Time) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.waiting = slices.DeleteFunc(h.waiting, func(r *embedded.Request) bool {
		if h.missing || now.Sub(r.Arrived) < maxWait {
			return expire(r, now)
		}
		pass(r, now)
		return true
	})
	return len(h.waiting) > 0
}

// StandIn says whether the stream is still to be created. While it is, no request reaches JetStream.
func (h *Holder) StandIn(on bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.missing = on
}

// Hold diverts the requests until the next Release.
func (h *Holder) Hold() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.server == nil {
		return errDetached
	}
	return h.server.Diversion().Set(true)
}

// Release passes on the requests that wait, stops diverting, and turns the stand-in off.
func (h *Holder) Release(context.Context) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.server == nil {
		return errDetached
	}
	for _, r := range h.waiting {
		pass(r, time.Now())
	}
	h.waiting, h.missing = nil, false
	return h.server.Diversion().Set(false)
}
