package cluster

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyOneMemberWaitsAfterTheirRoutesCollide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := &redial{self: "n1", other: "n2"}, &redial{self: "n2", other: "n1"}
		expectWait := func(when string, r *redial, want time.Duration) {
			began := time.Now()
			r.await(t.Context())
			if got := time.Since(began); got != want {
				t.Errorf("%s waits %v %s, want %v", r.self, got, when, want)
			}
		}
		expectWait("at its start", second, 0)
		first.ended(300 * time.Millisecond)
		second.ended(300 * time.Millisecond)
		expectWait("after a collision", first, 0)
		expectWait("after a collision", second, redialDelay)
		expectWait("after it could not connect", second, 0)
		second.ended(time.Hour)
		expectWait("after a route that has worked", second, 0)
	})
}
