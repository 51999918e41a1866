package events

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// watchMany adds watchers of the key /a, and waits until the hub follows the feed.
func watchMany(t *testing.T, subscriber *Subscriber, count int) (last *Watcher) {
	for range count {
		last, _, _ = subscriber.Watch(t.Context(), sdk.KeySpan{Start: "/a"}, 0)
	}
	synctest.Wait()
	return last
}

func TestALargeGroupGetsEventsThatFollowCloselyInOneBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source, subscriber := start(t)
		_, _, _ = subscriber.Watch(t.Context(), sdk.KeySpan{Start: "/b"}, 0)
		watchMany(t, subscriber, 1000)
		step := func(what, key string, puts, watchers int, wait time.Duration) {
			t.Helper()
			began := time.Now()
			for range puts {
				source.put(1, true, key)
				synctest.Wait()
			}
			<-subscriber.Wake()
			if batch, _ := subscriber.Next(t.Context()); len(batch.Events) != puts || len(batch.Watchers) != watchers || time.Since(began) != wait {
				t.Errorf("%s: %d events for %d watchers after %v", what, len(batch.Events), len(batch.Watchers), time.Since(began))
			}
		}
		step("the first event", "/a", 1, 1000, 0)
		step("another key", "/b", 1, 1, 0)
		step("that key again", "/b", 1, 1, 0)
		step("the next events", "/a", 5, 1000, maxGroupRest)
		step("further events", "/a", 3, 1000, maxGroupRest)
		time.Sleep(maxGroupRest + 1)
		step("after a quiet time", "/a", 1, 1000, 0)
	})
}

func TestAWatcherGetsEachRevisionAloneUnlessItLags(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source, subscriber := start(t)
		_, _, _ = subscriber.Watch(t.Context(), sdk.KeyPrefix("/"), 0)
		synctest.Wait()
		for revisions, events := range map[int]int{maxLag: 2, maxLag + 1: 2 * (maxLag + 1)} {
			for range revisions {
				source.put(1, true, "/a", "/b")
			}
			synctest.Wait()
			for range 2 * revisions / events {
				batch, _ := subscriber.Next(t.Context())
				if len(batch.Events) != events || batch.Revision != batch.Events[events-1].Key.Modified {
					t.Fatalf("after %d revisions, a batch has %d events up to revision %d", revisions, len(batch.Events), batch.Revision)
				}
			}
			if subscriber.Behind() {
				t.Errorf("after %d revisions, the watcher lacks events", revisions)
			}
		}
	})
}

// A request for the progress waits while Behind is true.
func TestASubscriberWakesForAWatcherThatIsCancelledDuringARest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source, others := start(t)
		subscriber := others.hub.Subscribe()
		watchMany(t, others, largeGroup)
		w := watchMany(t, subscriber, 1)
		source.put(1, true, "/a")
		<-subscriber.Wake()
		_, _ = subscriber.Next(t.Context())
		source.put(1, true, "/a")
		synctest.Wait()
		subscriber.Cancel(w)
		if len(subscriber.Wake()) == 0 && subscriber.Behind() {
			t.Error("the subscriber is behind, and nothing wakes it")
		}
	})
}

func TestABatchIsPublicOnlyIfItIsNewerThanAllItsWatchers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source, subscriber := start(t)
		watchMany(t, subscriber, 1)
		source.put(1, true, "/a")
		synctest.Wait()
		_, _, _ = subscriber.Watch(t.Context(), sdk.KeySpan{Start: "/a"}, source.revision())
		for _, public := range []bool{true, false} {
			if batch, _ := subscriber.Next(t.Context()); len(batch.Watchers) != 1 || batch.Public != public {
				t.Errorf("got %+v, want one watcher and Public %t", batch, public)
			}
		}
	})
}
