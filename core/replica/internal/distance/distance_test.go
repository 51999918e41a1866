package distance

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyALastingDelayIsADistance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var e Estimate
		heartbeats := func(period, took time.Duration) time.Duration {
			for end := time.Now().Add(period); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
				e.Note(took)
			}
			return Gap(e.RoundTrip())
		}
		if gap := heartbeats(time.Millisecond, 32*time.Millisecond); gap != 4*time.Millisecond {
			t.Errorf("after the first heartbeat from afar, the gap is %v", gap)
		}
		for range 10 { // a starved CPU answers in time only now and then
			if gap := heartbeats(time.Millisecond, time.Millisecond) + heartbeats(15*time.Second, 80*time.Millisecond); gap != 0 {
				t.Fatalf("on a starved CPU, the gap is %v", gap)
			}
		}
		if gap := heartbeats(time.Minute, 32*time.Millisecond); gap != 4*time.Millisecond {
			t.Errorf("a minute after the route has changed, the gap is %v", gap)
		}
	})
}
