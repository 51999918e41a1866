package events

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/grove-coordination/grove/sdk"
)

// source is a server in which revision N has the zxid N.
type source struct {
	mu               sync.Mutex
	log              []sdk.Transaction // from revision 2 on
	feedFloor, floor int64
	histories        int // calls of Events
	grown            chan struct{}
}

func (s *source) revision() int64 { return int64(len(s.log)) + 1 }

// put writes keys in one revision. Without known, the feed lacks their previous data.
func (s *source) put(size int, known bool, keys ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := sdk.Transaction{Zxid: s.revision() + 1}
	for _, key := range keys {
		value := sdk.Value{Revisions: sdk.Revisions{Created: 1, Modified: t.Zxid, Writes: 2}}
		c := sdk.Change{Kind: sdk.Changed, Path: "/r" + key, Data: filler[:size], Counted: &sdk.Counted{Revision: t.Zxid, Before: value, After: value}}
		if known {
			c.Previous = &sdk.Previous{Data: []byte{}}
		}
		t.Changes = append(t.Changes, c)
	}
	s.log = append(s.log, t)
	signal(s.grown)
}

var filler = make([]byte, recentBytes)

func (s *source) Status(context.Context) (sdk.KeyStatus, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return sdk.KeyStatus{Revision: s.revision(), Zxid: s.revision()}, nil
}

func (s *source) Events(_ context.Context, span sdk.KeySpan, from, _ int64) (sdk.KeyEventPage, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.histories++; from < s.floor {
		return sdk.KeyEventPage{}, &sdk.KeysCompactedError{Floor: s.floor}
	}
	batch := sdk.KeyEvents{Revision: min(from+9, s.revision())}
	for _, t := range s.log[max(from, 2)-2 : batch.Revision-1] {
		_, events := sdk.KeyRoot("/r").Events(&t)
		for _, e := range events {
			if e.Previous.Data = []byte{}; span.Has(e.Key.Key) {
				batch.Events = append(batch.Events, e)
			}
		}
	}
	return sdk.KeyEventPage{KeyEvents: batch}, nil
}

type feed struct {
	*source
	at int64
}

func (s *source) Feed(_ context.Context, zxid int64) (sdk.Feed, error) { return &feed{s, zxid}, nil }

func (f *feed) Close() error { return nil }

func (f *feed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	for {
		f.mu.Lock()
		n, floor := copy(dst, f.log[f.at-1:]), f.feedFloor
		f.mu.Unlock()
		if f.at < floor {
			return 0, &sdk.CompactedError{Floor: floor}
		}
		if f.at += int64(n); n > 0 {
			return n, nil
		}
		select {
		case <-f.grown:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

func start(t *testing.T) (*source, *Subscriber) {
	s := &source{grown: make(chan struct{}, 1)}
	hub := NewHub("/r", s)
	go func() { _ = hub.Run(t.Context()) }()
	return s, hub.Subscribe()
}

func TestWatchersGetEachEventOnceFromTheFeedOrTheHistory(t *testing.T) {
	for seed := range uint64(30) {
		synctest.Test(t, func(t *testing.T) {
			random, ctx := rand.New(rand.NewPCG(seed, 0)), t.Context()
			source, subscriber := start(t)
			got, starts := map[*Watcher][]int64{}, map[*Watcher]int64{}
			var written []int64 // the revisions of /a
			take := func() {
				batch, _ := subscriber.Next(ctx)
				for _, e := range batch.Events {
					for _, w := range batch.Watchers {
						got[w] = append(got[w], e.Key.Modified)
					}
					if e.Previous.Data == nil {
						t.Fatalf("seed %d: revision %d lacks its previous data", seed, e.Key.Modified)
					}
				}
			}
			verify := func(revision int64) {
				for w, start := range starts {
					want := slices.DeleteFunc(slices.Clone(written), func(r int64) bool { return r < start || r > revision })
					if !slices.Equal(got[w], want) {
						t.Fatalf("seed %d: from %d to the progress %d a watcher has got %v, want %v", seed, start, revision, got[w], want)
					}
				}
			}
			for range 400 {
				switch n := random.IntN(100); {
				case n < 40:
					source.put([]int{1, recentBytes / 3}[n%2], n > 2, "/a", "/b")
					written = append(written, source.revision())
				case n < 50:
					source.put(1, true, "/b")
				case n < 53:
					start := random.Int64N(source.revision() + 3)
					w, revision, _ := subscriber.Watch(ctx, sdk.KeySpan{Start: "/a"}, start)
					if starts[w] = start; start == 0 {
						starts[w] = revision + 1
					}
				case n < 55:
					source.mu.Lock()
					source.feedFloor = source.revision()
					source.mu.Unlock()
				case n < 65:
					synctest.Wait()
				default:
					take()
				}
				if revision, ok := subscriber.ProgressOfAll(); ok {
					verify(revision)
				}
			}
			for _ = subscriber.CatchUp(ctx); subscriber.Behind(); {
				take()
			}
			verify(source.revision())
		})
	}
}

func TestAWatcherThatKeepsUpNeverReadsTheHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source, subscriber := start(t)
		_, _, _ = subscriber.Watch(t.Context(), sdk.KeyPrefix("/"), 0)
		for i := range 10 {
			source.put(recentBytes, true, fmt.Sprint("/", i))
			<-subscriber.Wake()
			if batch, _ := subscriber.Next(t.Context()); len(batch.Events) != 1 || source.histories > 0 {
				t.Fatalf("%d events after %d reads of the history", len(batch.Events), source.histories)
			}
		}
		if kept := len(subscriber.hub.recent.revisions); kept != 1 {
			t.Errorf("the hub keeps %d large revisions", kept)
		}
	})
}

func TestAWatcherCannotStartAtACompactedRevisionThatTheHubHas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source, subscriber := start(t)
		synctest.Wait()
		source.put(1, true, "/a")
		source.put(1, true, "/a")
		source.floor = 3
		_, _, _ = subscriber.Watch(t.Context(), sdk.KeySpan{Start: "/a"}, 2)
		if batch, _ := subscriber.Next(t.Context()); batch.Compacted != 3 || len(batch.Events) > 0 {
			t.Errorf("the watcher gets %+v", batch)
		}
	})
}

// lateMemory has no room until the test closes freed.
type lateMemory struct {
	freed    chan struct{}
	reserved int
}

func (m *lateMemory) TryReserve(bytes int) bool { return bytes <= m.reserved }

func (m *lateMemory) MaxReply() int { return math.MaxInt }

func (m *lateMemory) Reserve(_ context.Context, bytes int) error {
	<-m.freed
	m.reserved = bytes
	return nil
}

func TestAWatcherTakesTheHubsEventsOnlyWhenItHasTheMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source, subscriber := start(t)
		memory, batches := &lateMemory{freed: make(chan struct{})}, make(chan Batch, 1)
		subscriber.Memory = memory
		_, _, _ = subscriber.Watch(t.Context(), sdk.KeySpan{Start: "/a"}, 0)
		synctest.Wait() // until the hub follows the feed
		source.put(1000, true, "/a")
		<-subscriber.Wake()
		go func() {
			batch, _ := subscriber.Next(t.Context())
			batches <- batch
		}()
		synctest.Wait()
		for range maxLag {
			source.put(1000, true, "/a")
		}
		synctest.Wait()
		close(memory.freed)
		if batch := <-batches; len(batch.Events) != maxLag+1 || memory.reserved < (maxLag+1)*1000 || source.histories > 0 {
			t.Errorf("%d events in %d bytes after %d reads of the history", len(batch.Events), memory.reserved, source.histories)
		}
	})
}

func TestOnlyTheHistoryHasARevisionThatExceedsABatch(t *testing.T) {
	for keys, size := range map[int]int{batchEvents + 1: 1, 3: batchBytes} {
		synctest.Test(t, func(t *testing.T) {
			source, subscriber := start(t)
			_, _, _ = subscriber.Watch(t.Context(), sdk.KeyPrefix("/"), 0)
			names := make([]string, keys)
			for i := range names {
				names[i] = fmt.Sprint("/", i)
			}
			source.put(size, true, names...)
			<-subscriber.Wake()
			if batch, _ := subscriber.Next(t.Context()); len(batch.Events) != keys || source.histories != 1 {
				t.Errorf("%d of %d events after %d reads of the history", len(batch.Events), keys, source.histories)
			}
		})
	}
}

// The feed lacks previous data. Only the watchers that want it read the history, whatever their place among the others.
func TestOnlyWatchersOfPreviousDataNeedTheHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source, subscriber := start(t)
		for i := range 20 {
			w, _, _ := subscriber.Watch(t.Context(), sdk.KeySpan{Start: "/a"}, 0)
			if i%4 > 0 {
				w.IgnorePrevious()
			}
		}
		source.put(1, false, "/a")
		synctest.Wait()
		served := 0
		for subscriber.Behind() {
			batch, _ := subscriber.Next(t.Context())
			for _, w := range batch.Watchers {
				served += len(batch.Events)
				if !w.ignoresPrevious && slices.ContainsFunc(batch.Events, lacksPrevious) {
					t.Error("a watcher lacks the previous data that it wants")
				}
			}
		}
		if served != 20 || source.histories != 5 {
			t.Errorf("%d watchers have the event, after %d reads of the history", served, source.histories)
		}
	})
}
