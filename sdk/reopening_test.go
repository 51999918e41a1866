package sdk

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
)

// echoHost opens echo sessions, and remembers them.
type echoHost struct {
	Host
	sessions []*echoSession
	down     bool
}

func (h *echoHost) Open(context.Context, Login) (Session, error) {
	if h.down {
		return nil, ErrNotServing
	}
	h.sessions = append(h.sessions, newEchoSession())
	return h.last(), nil
}

func (h *echoHost) last() *echoSession { return h.sessions[len(h.sessions)-1] }

// The session ends between calls, under a read and under a write. Only the write fails, because it may have been applied.
func TestReopeningCallerSurvivesItsSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := new(echoHost)
		caller := NewReopeningCaller(host, Login{})
		expect := func(when string, kind OpKind, want error, sessions int) {
			t.Helper()
			if _, err := caller.Do(t.Context(), Op{Kind: kind, Path: "/a"}); !errors.Is(err, want) || len(host.sessions) != sessions {
				t.Fatalf("%s: %v after %d sessions, want %v after %d", when, err, len(host.sessions), want, sessions)
			}
		}
		endUnderNextCall := func() {
			session := host.last()
			session.deaf.Store(true)
			go func() { synctest.Wait(); session.Close() }()
		}
		expect("first call", OpSetData, nil, 1)
		expect("second call", OpGetData, nil, 1)
		host.last().Close()
		synctest.Wait()
		expect("between calls", OpSetData, nil, 2)
		endUnderNextCall()
		expect("under a read", OpGetData, nil, 3)
		endUnderNextCall()
		expect("under a write", OpSetData, ErrSessionClosed, 3)
		host.down = true
		expect("without a quorum", OpSetData, ErrNotSent, 3)
		host.down = false
		expect("with a quorum", OpSetData, nil, 4)
		caller.Close()
		expect("after Close", OpGetData, ErrSessionClosed, 4)
		if !host.last().ended.Load() {
			t.Error("Close has left the session")
		}
	})
}
