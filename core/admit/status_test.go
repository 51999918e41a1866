package admit_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// clumsy is a rule whose module needs 10 ms for a failure, on data that begins with "bad" or on everything.
func clumsy(t *testing.T, more string) (w *world, broken *atomic.Bool, calls *atomic.Int64) {
	broken, calls = new(atomic.Bool), new(atomic.Int64)
	w = looking(t, more, func(write sdk.Write) error {
		calls.Add(1)
		if broken.Load() || strings.HasPrefix(string(write.Ops[0].Data), "bad") {
			time.Sleep(10 * time.Millisecond)
			return errors.New("trapped")
		}
		return nil
	})
	return w, broken, calls
}

// However often a client sends data on which the module fails, that of others is judged.
func TestFailureConcernsItsWriteAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _, _ := clumsy(t, "")
		for i := range 100 {
			if _, refusal := w.judge(set("/config/a", fmt.Sprint("bad ", i))); refusal == nil || !strings.Contains(refusal.Reason, "trapped") {
				t.Fatalf("bad write %d: %v", i, refusal)
			}
		}
		if _, refusal := w.judge(set("/config/a", "good")); refusal != nil {
			t.Errorf("after bad writes: %v", refusal)
		}
		if status := w.door.Rules()[0]; status.Quarantined != 0 || status.LastFault != "trapped" || status.Failed != 100 {
			t.Errorf("%+v", status)
		}
	})
}

// The same while other clients send nothing else.
func TestBadClientsLockOutNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _, _ := clumsy(t, "")
		var bad sync.WaitGroup
		over := make(chan struct{})
		for range 8 {
			bad.Go(func() {
				for {
					select {
					case <-over:
						return
					default:
						w.judge(set("/config/a", "bad"))
					}
				}
			})
		}
		for i := range 50 {
			time.Sleep(time.Duration(i) * 10 * time.Millisecond)
			began := time.Now()
			if _, refusal := w.judge(set("/config/a", "good")); refusal != nil || time.Since(began) > time.Second {
				t.Errorf("good write %d after %v: %v", i, time.Since(began), refusal)
			}
		}
		close(over)
		bad.Wait()
	})
}

// A change of the rule ends the quarantine: the module may get other settings.
func TestChangedRuleIsNotQuarantined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, broken, _ := clumsy(t, "")
		broken.Store(true)
		for range 20 {
			w.judge(set("/config/a", "x"))
		}
		w.rules["r"] = []byte(rule(w.stage("looks"), `,"order":1`))
		w.update()
		if status := w.door.Rules()[0]; status.Quarantined != 0 {
			t.Errorf("%+v", status)
		}
	})
}

func TestTimeIsCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := looking(t, "", func(write sdk.Write) error {
			time.Sleep(time.Duration(len(write.Ops[0].Data)) * time.Millisecond)
			return nil
		})
		w.verdict(set("/config/a", "xxx"))
		w.verdict(set("/config/a", "x"))
		w.update() // the counts go on
		if status := w.door.Rules()[0]; status.Nanos != 4e6 || status.MaxNanos != 3e6 || status.Calls != 2 {
			t.Errorf("%+v", status)
		}
	})
}

// A refusal is counted under its code, and the last one is told; both go on when the rule changes.
func TestDenialsAreToldByCode(t *testing.T) {
	code := sdk.CodeBadArguments
	w := looking(t, "", func(write sdk.Write) error { return &sdk.Rejection{Code: code, Reason: "no"} })
	w.verdict(set("/config/a", "x"))
	code = sdk.CodeNoAuth
	w.verdict(set("/config/b", "x"))
	w.verdict(set("/config/c", "x"))
	w.rules["r"] = []byte(rule(w.stage("looks"), `,"mode":"audit"`))
	w.update()
	w.verdict(set("/config/d", "x"))
	status := w.door.Rules()[0]
	if status.Denied != 3 || status.Codes["bad arguments"] != 1 || status.Codes["not authorized"] != 2 || status.Audited != 1 || status.Version != w.at {
		t.Errorf("%+v", status)
	}
	if last := status.LastDenial; last.Path != "/config/d" || last.Reason != "audit: no" {
		t.Errorf("last %+v", last)
	}
}

func TestHistograms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := looking(t, "", func(write sdk.Write) error {
			time.Sleep(time.Duration(len(write.Ops[0].Data)) * 250 * time.Nanosecond)
			return nil
		})
		for _, size := range []int{0, 4, 5, 16, 17, 10_000_000} {
			w.verdict(set("/config/a", strings.Repeat("x", size)))
		}
		w.update() // the counts go on
		status := w.door.Rules()[0]
		counts, bounds := status.Times.Counts, status.Times.Bounds
		if len(counts) != 10 || len(bounds) != 9 || bounds[0] != 1000 || bounds[8] != 65_536_000 {
			t.Fatalf("%+v", status.Times)
		}
		if counts[0] != 2 || counts[1] != 2 || counts[2] != 1 || counts[9] != 1 {
			t.Errorf("counts %v", counts)
		}
		if fuels := status.Fuels.Counts; slices.Max(fuels) != 0 {
			t.Errorf("fuel of a validator that has none: %v", fuels)
		}
	})
}

// While many clients repeat a write on which the module fails, another one is judged at once.
func TestRepeatedBadWritesLockNobodyOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _, _ := clumsy(t, "")
		ctx, stop := context.WithCancel(t.Context())
		var writers sync.WaitGroup
		for session := range int64(50) {
			writers.Go(func() {
				for ctx.Err() == nil {
					w.door.Judge(ctx, session, nil, set("/config/a", "bad"))
					time.Sleep(time.Millisecond)
				}
			})
		}
		time.Sleep(3 * time.Second)
		began := time.Now()
		if v := w.door.Judge(ctx, 99, nil, set("/config/a", "good")); v.Refusal != nil || time.Since(began) > 10*time.Millisecond {
			t.Errorf("after %v: %v", time.Since(began), v.Refusal)
		}
		stop()
		writers.Wait()
	})
}
