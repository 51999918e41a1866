package outage

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// server is a host that a test can suspend.
type server struct {
	sdk.UnimplementedHost
	members        int
	suspended      atomic.Bool
	state, adapter sdk.OutageSignal
}

func (s *server) Status(ctx context.Context) (sdk.Status, error) {
	for s.suspended.Load() && ctx.Err() == nil {
		sleep.For(ctx, 100*time.Millisecond)
	}
	return sdk.Status{Members: make([]sdk.Member, s.members)}, ctx.Err()
}

func (s *server) AwaitOutage(ctx context.Context, known sdk.Outage) (sdk.Outage, error) {
	return s.state.Await(ctx, func(now sdk.Outage) bool { return now != known })
}

func follow(t *testing.T, members int) *server {
	s := &server{members: members}
	go Follow(t.Context(), s, &s.adapter, slog.New(slog.DiscardHandler))
	s.expect(t, time.Minute, sdk.NoOutage)
	return s
}

func (s *server) expect(t *testing.T, after time.Duration, want sdk.Outage) {
	t.Helper()
	time.Sleep(after)
	synctest.Wait()
	if got, _ := s.adapter.Current(); got != want {
		t.Fatalf("after %v the outage is %q, want %q", after, string(got), string(want))
	}
}

func TestSuspendedServerIsAnOutageUntilItAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := follow(t, 3)
		s.suspended.Store(true)
		s.expect(t, 7*time.Second, sdk.NoOutage)
		s.expect(t, time.Second, sdk.OutageCutOff)
		s.suspended.Store(false)
		s.expect(t, time.Second, sdk.NoOutage)
	})
}

func TestReportedOutageComesAtOnceAndOutlastsASuspension(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := follow(t, 3)
		s.state.Set(sdk.OutagePaused)
		s.expect(t, 0, sdk.OutagePaused)
		s.suspended.Store(true)
		s.expect(t, time.Minute, sdk.OutagePaused)
		s.suspended.Store(false)
		s.expect(t, time.Minute, sdk.OutagePaused)
	})
}

func TestOnlyMemberKeepsItsClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := follow(t, 1)
		s.suspended.Store(true)
		s.expect(t, time.Minute, sdk.NoOutage)
	})
}
