package fence

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// member gives every login the stream that it has last heard of.
type member struct {
	sdk.UnimplementedHost
	applied, committed int64
	cutOff             bool
}

func (m *member) Sync(context.Context) error {
	if m.cutOff {
		return sdk.ErrNotServing
	}
	m.applied = m.committed
	return nil
}

func (m *member) AwaitStreams(context.Context, uint64) (sdk.Streams, error) {
	return sdk.Streams{Version: uint64(m.applied)}, nil
}

func (m *member) StreamOf(context.Context, []sdk.Identity, bool) (sdk.LoginStream, error) {
	return sdk.LoginStream{ID: m.applied}, nil
}

func TestLoginKeepsOnlyAStreamThatTheLeaderConfirms(t *testing.T) {
	for _, want := range []error{ErrStreamChanged, sdk.ErrNotServing} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			m := &member{applied: 1, committed: 1}
			var disconnected error
			f, login := New(m), &Login{Stream: 1, Disconnect: func(why error) { disconnected = why }}
			err := f.Add(ctx, login)
			f.Check()
			if err != nil || disconnected != nil {
				t.Fatalf("a login that has its stream: %v, %v", err, disconnected)
			}
			m.committed, m.cutOff = 2, errors.Is(want, sdk.ErrNotServing)
			f.Check()
			err = f.Add(ctx, login)
			if !errors.Is(disconnected, want) || !errors.Is(err, want) {
				t.Errorf("the login is disconnected with %v and returns with %v, want %v", disconnected, err, want)
			}
		})
	}
}
