package contention

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/admit/footprint"
	"github.com/grove-coordination/grove/sdk"
)

var (
	busyKey   = []footprint.Key{{Path: "/busy"}}
	busyWrite = &sdk.Op{Kind: sdk.OpSetData, Path: "/busy"}
)

func TestWritesTakeTurnsAndAnUrgentOneGoesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q Queue
		q.Skipped(1, true, busyKey)
		q.Skipped(2, true, busyKey)
		for range urgentAfter {
			q.Skipped(9, false, busyKey)
		}
		if !q.Holds(busyWrite) || q.Holds(&sdk.Op{Kind: sdk.OpSetData, Path: "/other"}) {
			t.Error("only writes to the busy node must wait")
		}
		turns := make(chan int64, 3)
		for _, session := range []int64{3, 2, 1} { // 3 has not been skipped
			go func() {
				q.Wait(t.Context(), session, busyWrite)
				turns <- session
			}()
			synctest.Wait()
		}
		var order []int64
		for done := int64(9); len(order) < 3; order = append(order, done) {
			if len(turns) > 0 {
				t.Fatalf("session %d goes before session %d is done", <-turns, done)
			}
			q.Done(done)
			done = <-turns
			synctest.Wait()
		}
		if q.Done(3); !slices.Equal(order, []int64{1, 2, 3}) || q.Holds(busyWrite) {
			t.Error(order)
		}
	})
}

func TestTheTurnOfAnotherServerEndsAndGrows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q Queue
		for range urgentAfter - 1 {
			q.Skipped(9, false, busyKey)
		}
		for _, want := range []time.Duration{shortestTurn, 2 * shortestTurn} {
			q.Skipped(9, false, busyKey)
			began := time.Now()
			if q.Wait(t.Context(), 1, busyWrite); time.Since(began) != want {
				t.Errorf("waited %v, want %v", time.Since(began), want)
			}
			q.Done(1)
		}
		if time.Sleep(2 * longestTurn); q.size.Load() != 0 || len(q.wanted) != 0 {
			t.Error("a ticket stays for ever")
		}
	})
}

func TestAClientThatLeavesHoldsUpNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q Queue
		q.Skipped(1, true, busyKey)
		gone, leave := context.WithCancel(t.Context())
		leave()
		q.Wait(gone, 2, busyWrite)
		q.Skipped(1, false, busyKey) // its write was in the log when its client left
		if q.Holds(busyWrite) {
			t.Error("the node is still held")
		}
	})
}
