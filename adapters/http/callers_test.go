package http

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// echo is a host whose sessions answer every operation at once, and note when it is closed.
type echo struct {
	sdk.UnimplementedHost
	opened, closed int
	fails          error
}

func (h *echo) Open(_ context.Context, login sdk.Login) (sdk.Session, error) {
	if h.fails != nil {
		return nil, h.fails
	}
	h.opened++
	return &echoing{host: h, timeout: login.Timeout, replies: make(chan sdk.Message, 8), ended: make(chan struct{})}, nil
}

type echoing struct {
	host    *echo
	timeout time.Duration
	replies chan sdk.Message
	ended   chan struct{}
	over    bool
}

func (s *echoing) Info() sdk.SessionInfo {
	return sdk.SessionInfo{ID: int64(s.host.opened), Timeout: s.timeout}
}

func (s *echoing) Submit(_ context.Context, cookie uint64, op *sdk.Op) error {
	if op.Kind == sdk.OpCloseSession {
		s.host.closed++
	}
	s.replies <- sdk.Message{Cookie: cookie, Kind: op.Kind}
	return nil
}

func (s *echoing) Next(_ context.Context, dst []sdk.Message) (int, error) {
	select {
	case dst[0] = <-s.replies:
		return 1, nil
	case <-s.ended:
		return 0, sdk.ErrSessionClosed
	}
}

func (s *echoing) Close() error {
	if !s.over {
		s.over = true
		close(s.ended)
	}
	return nil
}

// TestIdleSessions: a session stays open while it is used, and is closed soon afterwards, or when the server stops.
func TestIdleSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		host := &echo{}
		p := newCallers(ctx, host, &Config{}, false)
		use := func() {
			c, err := p.enter(t.Context(), login{address: "a"}, &proof{})
			if err != nil {
				t.Fatal(err)
			}
			c.entry.Leave()
		}
		for range 20 {
			use()
			time.Sleep(sessionTimeout / 4)
		}
		long, err := p.enter(t.Context(), login{address: "a"}, &proof{}) // as for a write that a validator judges
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * sessionTimeout)
		synctest.Wait()
		if host.opened != 1 || host.closed != 0 {
			t.Errorf("%d opened and %d closed while it is used", host.opened, host.closed)
		}
		long.entry.Leave()
		time.Sleep(sessionTimeout)
		synctest.Wait()
		if host.closed != 1 {
			t.Error("the session is still open after its last request")
		}
		use()
		stop()
		p.table.Close()
		if host.opened != 2 || host.closed != 2 {
			t.Errorf("%d opened and %d closed after the end", host.opened, host.closed)
		}
		if _, err := p.enter(t.Context(), login{}, &proof{}); err == nil {
			t.Error("a session is opened after the end")
		}
	})
}

// TestFailureToOpen: the next request tries again.
func TestFailureToOpen(t *testing.T) {
	host := &echo{fails: sdk.ErrNotServing}
	p := newCallers(t.Context(), host, &Config{}, false)
	if _, err := p.enter(t.Context(), login{}, &proof{}); !errors.Is(err, sdk.ErrNotServing) {
		t.Errorf("%v", err)
	}
	host.fails = nil
	c, err := p.enter(t.Context(), login{}, &proof{})
	if err != nil {
		t.Fatal(err)
	}
	c.entry.Leave()
	p.table.Close()
}
