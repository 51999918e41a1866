package client

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// stalling is a connection whose writes wait for resume while stalls is set.
type stalling struct {
	net.Conn
	stalls *atomic.Bool
	resume chan struct{}
}

func (s stalling) Write(b []byte) (int, error) {
	if s.stalls.Load() {
		<-s.resume
	}
	return s.Conn.Write(b)
}

// stalled returns a client whose next write to the connection waits for resume.
func stalled(t *testing.T) (s *server, p *peer, c *Client, resume func()) {
	s = newServer(t)
	config, stalls, resumed := s.config(), new(atomic.Bool), make(chan struct{})
	connect := config.Dial
	config.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		nc, err := connect(ctx, network, address)
		return stalling{nc, stalls, resumed}, err
	}
	dialed := later(func() (*Client, error) { return Dial(t.Context(), config) })
	p, _ = s.accept()
	p.welcome(time.Minute)
	c, err := dialed()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.stop(); <-c.done })
	stalls.Store(true)
	return s, p, c, func() { close(resumed) }
}

// startSet begins a write, and returns a function that checks its error.
func startSet(ctx context.Context, t *testing.T, c *Client, path string) func(cause error, unknown bool) {
	done := later(func() (sdk.Stat, error) { return c.Set(ctx, path, nil, sdk.AnyVersion) })
	synctest.Wait()
	return func(cause error, unknown bool) {
		t.Helper()
		_, err := done()
		if !errors.Is(err, cause) || errors.Is(err, ErrUnknownOutcome) != unknown {
			t.Errorf("%s: %v; want %v, unknown outcome: %v", path, err, cause, unknown)
		}
	}
}

// confirmSets expects writes to these paths, and no others between them.
func (p *peer) confirmSets(paths ...string) {
	p.t.Helper()
	for _, path := range paths {
		xid, op := p.expect(sdk.OpSetData)
		if op.Path != path {
			p.t.Fatalf("the server got %s, want %s", op.Path, path)
		}
		p.reply(xid, sdk.Message{Kind: sdk.OpSetData})
	}
}

func TestNothingIsSentWhoseContextHasEnded(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		_, p, c, resume := stalled(t)
		ctx, cancel := context.WithCancel(t.Context())
		begun := startSet(ctx, t, c, "/begun")
		queued := startSet(ctx, t, c, "/queued")
		kept := startSet(t.Context(), t, c, "/kept")
		queuedToo := startSet(ctx, t, c, "/queued-too")
		cancel()
		begun(context.Canceled, true)
		queued(context.Canceled, false)
		queuedToo(context.Canceled, false)
		startSet(ctx, t, c, "/late")(context.Canceled, false)
		last := startSet(t.Context(), t, c, "/last")
		resume()
		p.confirmSets("/begun", "/kept", "/last")
		kept(nil, false)
		last(nil, false)
	})
}

func TestAQueuedWriteWaitsForTheNextConnection(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s, p, c, resume := stalled(t)
		ctx, cancel := context.WithCancel(t.Context())
		begun := startSet(t.Context(), t, c, "/begun")
		givenUp := startSet(ctx, t, c, "/given-up")
		kept := startSet(t.Context(), t, c, "/kept")
		p.nc.Close()
		begun(sdk.CodeConnectionLoss, true)
		resume()
		p, _ = s.accept()
		cancel()
		p.welcome(time.Minute).confirmSets("/kept")
		givenUp(context.Canceled, false)
		kept(nil, false)
	})
}
