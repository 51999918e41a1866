package homes

import (
	"context"
	"errors"
	"log/slog"
	"slices"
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
		s, state := &steward{run: newTestRun(), states: map[*embedded.Home]*checkState{}}, new(checkState)
		former := map[*embedded.Home]*checkState{{ID: 7}: state}
		s.faults.note(7, ofSteward, errBroken)
		s.unwellAfter(t, testTimeout-time.Second)
		s.faults.note(7, ofSteward, errBroken)
		s.unwellAfter(t, time.Hour, 7)

		state.busy.Store(true) // the home goes during a check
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
		first, second := &feeder{run: r, home: &embedded.Home{ID: 1}}, &feeder{run: r, home: &embedded.Home{ID: 2}}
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

// failingHost has neither a change log nor a list of streams.
type failingHost struct {
	sdk.CompleteHost
	err error
}

func (h failingHost) Follow(context.Context, sdk.Following) (sdk.Feed, error) { return nil, h.err }

func (h failingHost) AwaitStreams(context.Context, uint64) (sdk.Streams, error) {
	return sdk.Streams{}, h.err
}

func TestWakerReportsItsFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := newTestRun(), newWaker(failingHost{err: errBroken})
		alarm := w.add([]string{"/red"}, 0, func(err error) { r.faults.note(7, ofWaker, err) })
		go w.run(t.Context())
		r.unwellAfter(t, 2*testTimeout, 7)
		alarm.remove()
		r.unwellAfter(t, 2*faultMemory)
	})
}

func TestKeeperKeepsAskingForTheStreams(t *testing.T) {
	for err, warns := range map[error]bool{errBroken: true, sdk.CodeNoAuth: false, sdk.CodeUnimplemented: false} {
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
