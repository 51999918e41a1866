package kv

import (
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
)

func TestASlowClientHoldsBackOthersOnlyNowAndThen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		traffic := newTraffic()
		slow := &client.Client{Writes: semaphore.NewWeighted(9), Exclusive: semaphore.NewWeighted(1)}
		other := &client.Client{Writes: semaphore.NewWeighted(9)}
		write := func(own *client.Client, conflicts int) {
			leave, _ := traffic.enter(t.Context(), own, conflicts) // fails only when the context ends
			leave()
		}
		_, _ = traffic.enter(t.Context(), slow, 0) // the gate delays this write
		for range 2 {
			for range 8 {
				go write(slow, exclusiveEvery-1)
			}
			start := time.Now()
			for range 8 {
				synctest.Wait()
				write(other, 0)
			}
			if waited := time.Since(start); waited != maxHoldBack {
				t.Errorf("the other client has waited %v", waited)
			}
			time.Sleep(exclusivePause)
		}
	})
}
