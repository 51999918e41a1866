package resume

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/watch"
	"github.com/grove-coordination/grove/sdk"
)

// filled returns a store whose feed has so many transactions.
func filled(count int) *store.Store {
	s := store.New(feed.Limits{Bytes: 64 << 20})
	s.Update(func(m *fsm.Machine) {
		for i := range count {
			m.Zxid++
			change := sdk.Change{Kind: sdk.Changed, Path: fmt.Sprintf("/app/service-%d/member", i%1000)}
			m.Feed.Append(sdk.Transaction{Zxid: m.Zxid, Changes: []sdk.Change{change}})
		}
	})
	return s
}

// The search releases the lock between batches, and stops when the client has gone.
func TestSearchStopsWithTheSession(t *testing.T) {
	s := filled(10 * transactionBatch)
	_, lock := s.Shared()
	r := &Replay{watches: watch.NewLasting(nil, []string{"/"})}
	batches := 0
	r.search(s, func() bool {
		if !lock.TryLock() {
			t.Fatal("the search holds the lock between batches")
		}
		lock.Unlock()
		batches++
		return batches > 3
	})
	if len(r.events) != 3*transactionBatch {
		t.Errorf("%d events after three batches of %d", len(r.events), transactionBatch)
	}
}

// A client sets many watches again in several requests. The service sorts what it has read once for all of them.
func TestRecordIsSortedOnce(t *testing.T) {
	s := New(t.Context(), Config{Store: filled(0), WithConnection: func(_ int64, use func(*session.Served)) { use(nil) }})
	s.Record(7, Progress{Zxid: 5, Persistent: []string{"/c", "/a", "/b"}})
	if local := s.records[7].local; local == local.Sorted() {
		t.Fatal("the record is sorted before the client returns")
	}
	s.lookUp(t.Context(), session.NewServed(nil, sdk.SessionInfo{ID: 7}, 1, 2, 1, nil))
	if local := s.records[7].local; local != local.Sorted() {
		t.Error("the next request would sort the watches again")
	}
}

// BenchmarkCatchUp measures one client that returns to a full feed. wait-us is the 99th percentile of the time that a writer
// waits for the lock meanwhile.
func BenchmarkCatchUp(b *testing.B) {
	s := filled(430_000)
	thousand := make([]string, 1000)
	for i := range thousand {
		thousand[i] = fmt.Sprintf("/elsewhere/%d", i)
	}
	for name, watches := range map[string]*watch.Lasting{
		"one":       watch.NewLasting([]string{"/app/service-1/member"}, nil),
		"elsewhere": watch.NewLasting(thousand, thousand),
		"recursive": watch.NewLasting(nil, []string{"/app"}),
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			stop, waited := make(chan struct{}), make(chan time.Duration)
			go timeLocking(s, stop, waited)
			for b.Loop() {
				r := &Replay{watches: watches}
				r.search(s, func() bool { return false })
				s.View(func(state *fsm.State) { r.Deliver(state, func(*sdk.Event) {}) })
			}
			close(stop)
			b.ReportMetric(float64((<-waited).Microseconds()), "wait-us")
		})
	}
}

// timeLocking takes the write lock at intervals until stop is closed, and sends the 99th percentile of its waits.
func timeLocking(s *store.Store, stop <-chan struct{}, waited chan<- time.Duration) {
	all := []time.Duration{0}
	tick := time.NewTicker(100 * time.Microsecond)
	defer tick.Stop()
	for {
		select {
		case <-stop:
			slices.Sort(all)
			waited <- all[len(all)*99/100]
			return
		case <-tick.C:
			began := time.Now()
			s.Update(func(*fsm.Machine) { all = append(all, time.Since(began)) })
		}
	}
}
