package nats

import (
	"testing"
	"testing/synctest"
	"time"
)

// A follower has published transaction 6 just before the leader learns of its commit. That is the same history. A stream
// that stays ahead has another one.
func TestLeaderMayLagBehindTheStreamForAMoment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := newTree()
		leader.grow(5)
		time.AfterFunc(10*time.Millisecond, func() { leader.grow(1) })
		if err := checkHistory(t.Context(), leader, place{zxid: 6}); err != nil {
			t.Error(err)
		}
		if checkHistory(t.Context(), leader, place{zxid: 7}) == nil {
			t.Error("a stream that stays ahead of the leader is accepted")
		}
	})
}
