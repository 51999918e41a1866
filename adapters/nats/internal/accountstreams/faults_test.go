package accountstreams

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/sdk"
)

const testTimeout = 20 * time.Second

var (
	errBroken = errors.New("broken")
	quiet     = slog.New(slog.DiscardHandler)
)

func newTestRun() *run {
	return &run{faults: faults{timeout: testTimeout, log: quiet, open: map[faultKey]fault{}}, snapshots: semaphore.NewWeighted(1)}
}

// unwellAfter checks which streams are unwell after a time.
func (r *run) unwellAfter(t *testing.T, d time.Duration, want ...int64) {
	t.Helper()
	time.Sleep(d)
	synctest.Wait()
	if got := r.faults.lasting(); !slices.Equal(got, want) {
		t.Fatalf("the streams %v are unwell, want %v", got, want)
	}
}

func TestFaultOutlastsASlowRoundOfChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, state := &reconciler{run: newTestRun(), states: map[*embedded.StreamAccount]*checkState{}}, new(checkState)
		former := map[*embedded.StreamAccount]*checkState{{ID: 7}: state}
		s.faults.note(7, ofReconciler, errBroken)
		s.unwellAfter(t, testTimeout-time.Second)
		s.faults.note(7, ofReconciler, errBroken)
		s.unwellAfter(t, time.Hour, 7)

		state.busy.Store(true) // the stream account goes during a check
		s.forget(former)
		s.unwellAfter(t, 0, 7)
		state.busy.Store(false)
		former, s.states = s.states, nil
		s.forget(former)
		s.unwellAfter(t, 0)
	})
}

func TestSnapshotThatDoesNotEndIsAFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestRun()
		first, second := &feeder{run: r, account: &embedded.StreamAccount{ID: 1}}, &feeder{run: r, account: &embedded.StreamAccount{ID: 2}}
		release, _ := first.beginSnapshot(t.Context())
		go second.beginSnapshot(t.Context())
		r.unwellAfter(t, time.Second)
		r.unwellAfter(t, time.Hour, 2)
		release()
		first.judge(1000, errBroken)
		second.judge(0, errScopeChanged)
		r.unwellAfter(t, time.Second)
		r.unwellAfter(t, time.Hour, 1)
		first.endSnapshot()
		r.unwellAfter(t, 0)
	})
}

// failingHost has no list of streams.
type failingHost struct {
	sdk.UnimplementedHost
	err error
}

func (h failingHost) AwaitStreams(context.Context, uint64) (sdk.Streams, error) {
	return sdk.Streams{}, h.err
}

func TestOnlyALastingFaultIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var k Keeper
		r := &run{faults: faults{timeout: 20 * time.Second, log: slog.New(slog.DiscardHandler), open: map[faultKey]fault{}}}
		r.record.Store(new(record))
		k.current.Store(r)
		for second := range 22 {
			if k.Warning() != "" && second <= 20 {
				t.Fatalf("a warning after %d s", second)
			}
			r.faults.note(7, ofFeeder, errors.New("/secret/path"))
			if second%21 == 0 {
				r.faults.note(8, ofFeeder, errBehind)
			}
			time.Sleep(time.Second)
		}
		if warning := k.Warning(); !strings.Contains(warning, "[7]") || strings.Contains(warning, "secret") {
			t.Errorf("the warning is %q", warning)
		}
		time.Sleep(faultMemory)
		if warning := k.Warning(); warning != "" {
			t.Errorf("after the last failure: %q", warning)
		}
	})
}

func TestKeeperKeepsAskingForTheStreams(t *testing.T) {
	for err, warns := range map[error]bool{errBroken: true, sdk.CodeNoAuth: false} {
		synctest.Test(t, func(t *testing.T) {
			var k Keeper
			defer k.Start(t.Context(), Config{Host: failingHost{err: err}, FaultTimeout: testTimeout, Log: quiet})()
			time.Sleep(time.Minute)
			if warning := k.Warning(); (warning != "") != warns {
				t.Errorf("after %v the warning is %q", err, warning)
			}
		})
	}
}
