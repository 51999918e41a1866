//go:build slow

package admit_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A module that fails whatever it gets takes a tenth of a processor, and the first write that it judges releases it.
func TestQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, broken, calls := clumsy(t, "")
		broken.Store(true)
		began := time.Now()
		var writers sync.WaitGroup
		for range 50 {
			writers.Go(func() {
				for time.Since(began) < time.Minute {
					if _, refusal := w.judge(set("/config/a", "x")); refusal == nil {
						t.Error("a write passes")
					}
					time.Sleep(10 * time.Millisecond)
				}
			})
		}
		writers.Wait()
		if ran := time.Duration(calls.Load()) * 10 * time.Millisecond; ran < 5*time.Second || ran > 7*time.Second {
			t.Errorf("a module that always fails ran %v in a minute", ran)
		}
		if status := w.door.Rules()[0]; status.Quarantined == 0 || status.LastFault != "trapped" {
			t.Errorf("%+v", status)
		}
		w.rules["other"] = []byte(rule(w.stage("no-bad"), `,"mode":"off"`))
		w.update()
		if status := w.door.Rules()[1]; status.Quarantined == 0 {
			t.Errorf("another rule ends the quarantine: %+v", status)
		}
		time.Sleep(time.Second)
		broken.Store(false)
		if w.judge(set("/config/a", "x")); w.door.Rules()[1].Quarantined != 0 {
			t.Errorf("%+v", w.door.Rules()[1])
		}
	})
}
