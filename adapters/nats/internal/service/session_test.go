package service

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// fakeHost opens sessions that answer every operation with OK, until the test ends them.
type fakeHost struct {
	sdk.Host
	sessions []*fakeSession
}

func (h *fakeHost) Open(context.Context, sdk.Login) (sdk.Session, error) {
	s := &fakeSession{replies: make(chan sdk.Message, 8)}
	s.ctx, s.end = context.WithCancel(context.Background())
	h.sessions = append(h.sessions, s)
	return s, nil
}

type fakeSession struct {
	ctx     context.Context
	end     context.CancelFunc
	replies chan sdk.Message
}

func (s *fakeSession) Info() sdk.SessionInfo { return sdk.SessionInfo{ID: 1, Timeout: time.Minute} }
func (s *fakeSession) Close() error          { s.end(); return nil }

func (s *fakeSession) Submit(_ context.Context, cookie uint64, op *sdk.Op) error {
	s.replies <- sdk.Message{Cookie: cookie, Kind: op.Kind}
	return nil
}

func (s *fakeSession) Next(ctx context.Context, dst []sdk.Message) (int, error) {
	select {
	case dst[0] = <-s.replies:
		return 1, nil
	case <-s.ctx.Done():
		return 0, sdk.ErrSessionClosed
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// Requests share a session. If it ends between two requests, the second one gets a new session and no error. A request that
// arrives after the service has stopped opens none.
func TestSessionIsSharedAndReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := new(fakeHost)
		shared := &sharedSession{host: host}
		call := func(when string, wantErr error, wantSessions int) {
			t.Helper()
			_, err := shared.call(t.Context(), sdk.Op{Kind: sdk.OpGetData, Path: "/"})
			if !errors.Is(err, wantErr) || len(host.sessions) != wantSessions {
				t.Errorf("%s: %v with %d sessions, want %v with %d", when, err, len(host.sessions), wantErr, wantSessions)
			}
		}
		call("first", nil, 1)
		call("second", nil, 1)
		host.sessions[0].end()
		synctest.Wait()
		call("after the session has ended", nil, 2)
		shared.close(t.Context())
		call("after close", sdk.ErrSessionClosed, 2)
	})
}
