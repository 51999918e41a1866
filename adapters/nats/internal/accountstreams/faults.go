package accountstreams

import (
	"log/slog"
	"slices"
	"sync"
	"time"
)

// faultMemory is how long a fault counts without being found again. It exceeds the time between two attempts.
const faultMemory = 10 * time.Second

// finder names who has found a fault.
type finder int

const (
	ofFeeder finder = iota
	ofRecord        // has the stream allStreams
	ofReconciler
	ofSnapshot // an attempt has ended within a snapshot
	ofTurn     // a feeder waits for its turn to read one
)

// allStreams is the stream ID of a fault that concerns all streams.
const allStreams = 0

// clears reports whether a finder clears each of its faults. They do not expire, because it may need long to find one again.
func (by finder) clears() bool { return by >= ofReconciler }

type faultKey struct {
	stream int64
	by     finder
}

type fault struct {
	first, last time.Time
	lasting     bool
	err         error
}

// faults collects what keeps streams from working. Many goroutines use it at once.
type faults struct {
	timeout time.Duration // how long a fault must last until it is reported
	log     *slog.Logger

	mu   sync.Mutex // guards open
	open map[faultKey]fault
}

// note records a failure, and logs it once when it has lasted for the timeout.
func (all *faults) note(stream int64, by finder, err error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	key, now := faultKey{stream, by}, time.Now()
	f, known := all.open[key]
	if !known || !by.clears() && now.Sub(f.last) > faultMemory {
		f = fault{first: now}
	}
	all.log.Debug("an attempt at the stream of an account has failed", "stream", stream, "error", err)
	f.last, f.err = now, err
	all.open[key] = f
	all.age(key)
}

// age marks and logs a fault that has lasted for the timeout. The caller holds mu.
func (all *faults) age(key faultKey) {
	if f := all.open[key]; !f.lasting && time.Since(f.first) >= all.timeout {
		f.lasting = true
		all.open[key] = f
		all.log.Warn("the stream of an account is unwell", "stream", key.stream, "error", f.err)
	}
}

func (all *faults) clear(stream int64, by finder) {
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.open, faultKey{stream, by})
}

// lasting returns the sorted IDs of the streams whose faults have lasted for the timeout.
func (all *faults) lasting() (ids []int64) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for key, f := range all.open {
		if key.by.clears() {
			all.age(key)
		} else if time.Since(f.last) > faultMemory {
			delete(all.open, key)
		}
		if all.open[key].lasting {
			ids = append(ids, key.stream)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
