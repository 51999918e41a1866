package homes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/adapters/internal/sleep"
	"github.com/grove-coordination/grove/sdk"
)

const (
	wakerBatch     = 64   // transactions that the waker reads at once
	maxPatterns    = 512  // with more roots, the waker reads all changes
	maxPatternRoot = 1000 // bytes; see sdk.ParseGlob
)

// waker reads the change log once for all streams of a member, and wakes those below whose roots a node has changed.
type waker struct {
	host sdk.Host

	mu      sync.Mutex // guards the fields below, and those of the alarms
	read    int64      // it has seen the changes up to this zxid
	alarms  map[string][]*alarm
	outdate context.CancelFunc // ends the feed, whose filter no longer fits the alarms
}

// alarm follows the changes below some roots.
type alarm struct {
	waker *waker
	roots []string
	fail  func(error) // is told each time that the waker cannot read the change log
	last  int64       // no later change that the waker has seen lies below a root
	rung  chan int64  // while its owner sleeps: gets the zxid up to which nothing has changed
}

func newWaker(host sdk.Host) *waker {
	return &waker{host: host, alarms: map[string][]*alarm{}, outdate: func() {}}
}

// add returns an alarm for the changes after the end of the change log, which is at zxid. The caller must remove it.
func (w *waker) add(roots []string, zxid int64, fail func(error)) *alarm {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.alarms) == 0 {
		w.read = zxid
	}
	a := &alarm{waker: w, roots: roots, fail: fail, last: max(w.read, zxid)}
	for _, root := range roots {
		w.alarms[root] = append(w.alarms[root], a)
	}
	w.outdate()
	return a
}

func (a *alarm) remove() {
	w := a.waker
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, root := range a.roots {
		w.alarms[root] = slices.DeleteFunc(w.alarms[root], func(other *alarm) bool { return other == a })
		if len(w.alarms[root]) == 0 {
			delete(w.alarms, root)
		}
	}
	w.outdate()
}

// run follows the change log while there are alarms, until ctx ends.
func (w *waker) run(ctx context.Context) {
	for ctx.Err() == nil {
		current, cancel := context.WithCancel(ctx)
		want, needed := w.begin(cancel)
		if !needed {
			<-current.Done()
			continue
		}
		err := w.follow(current, want)
		if compacted, ok := errors.AsType[*sdk.CompactedError](err); ok {
			w.skipTo(compacted.Floor)
		} else if current.Err() == nil {
			w.fail(fmt.Errorf("watch the change log: %w", err))
		}
		sleep.For(current, leaderInterval)
		cancel()
	}
}

// begin returns the filter for the present alarms, and reports whether there are any.
func (w *waker) begin(outdate context.CancelFunc) (want sdk.Following, needed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.outdate = outdate
	return sdk.Following{From: w.read, Patient: true, Paths: patternsOf(slices.Collect(maps.Keys(w.alarms)))}, len(w.alarms) > 0
}

// patternsOf returns a filter that passes at least the changes below some roots.
func patternsOf(roots []string) (patterns []string) {
	if len(roots) > maxPatterns {
		return nil
	}
	for _, root := range roots {
		for strings.Contains(root, "*") || len(root) > maxPatternRoot {
			root, _ = sdk.SplitPath(root)
		}
		patterns = append(patterns, sdk.JoinPath(root, "**"))
	}
	return patterns
}

// fail tells all alarms of an error.
func (w *waker) fail(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, alarms := range w.alarms {
		for _, a := range alarms {
			a.fail(err)
		}
	}
}

func (w *waker) follow(ctx context.Context, want sdk.Following) error {
	feed, err := w.host.Follow(ctx, want)
	if err != nil {
		return err
	}
	defer feed.Close()
	for txns := make([]sdk.Transaction, wakerBatch); err == nil && ctx.Err() == nil; clear(txns) {
		var n int
		n, err = feed.Next(ctx, txns)
		w.note(ctx, txns[:n])
	}
	return err
}

// note rings the alarms of some transactions, unless their feed is out of date.
func (w *waker) note(current context.Context, txns []sdk.Transaction) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if current.Err() != nil {
		return
	}
	for _, txn := range txns {
		for i := range txn.Changes {
			for path := txn.Changes[i].Path; path != ""; path, _ = sdk.SplitPath(path) {
				w.ring(path, txn.Zxid)
			}
		}
		w.read = txn.Zxid
	}
}

// skipTo rings all alarms, because the change log has lost the changes up to a zxid.
func (w *waker) skipTo(zxid int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	zxid = max(zxid, w.read)
	for root := range w.alarms {
		w.ring(root, zxid)
	}
	w.read = zxid
}

// ring tells the alarms of a root of a change. The caller holds mu.
func (w *waker) ring(root string, zxid int64) {
	for _, a := range w.alarms[root] {
		if a.rung != nil {
			a.rung <- w.read
		}
		a.last, a.rung = max(a.last, zxid), nil
	}
}

// isQuietAfter reports whether the waker has seen no change below the roots after a zxid.
func (a *alarm) isQuietAfter(zxid int64) bool {
	a.waker.mu.Lock()
	defer a.waker.mu.Unlock()
	return a.last <= zxid
}

// sleep waits until a node below the roots may have changed after a zxid, or until ctx ends. It returns the zxid up to which
// none has.
func (a *alarm) sleep(ctx context.Context, after int64) (quiet int64, woken bool) {
	w, rung := a.waker, make(chan int64, 1)
	w.mu.Lock()
	if a.last > after {
		w.mu.Unlock()
		return after, true
	}
	a.rung = rung
	w.mu.Unlock()
	select {
	case quiet = <-rung:
		return max(after, quiet), true
	case <-ctx.Done():
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if a.rung == nil {
		return max(after, <-rung), true
	}
	a.rung = nil
	return max(after, w.read), false
}

// sleepingFeed is a feed that is closed while only other nodes change. One goroutine uses it.
type sleepingFeed struct {
	alarm    *alarm
	open     func(from int64) (sdk.Feed, error)
	progress time.Duration    // after which it reports how far nothing has changed
	passed   func(zxid int64) // is told at each call of Next how far the caller has come

	feed     sdk.Feed // nil while it sleeps
	position int64    // of the last transaction that it has returned
}

// Next implements sdk.Feed.
func (f *sleepingFeed) Next(ctx context.Context, dst []sdk.Transaction) (n int, err error) {
	f.passed(f.position)
	for f.feed == nil {
		waiting, cancel := context.WithTimeout(ctx, f.progress)
		quiet, woken := f.alarm.sleep(waiting, f.position)
		cancel()
		switch {
		case woken:
			f.feed, err = f.open(quiet)
		case quiet > f.position && ctx.Err() == nil:
			f.position, dst[0] = quiet, sdk.Transaction{Zxid: quiet}
			return 1, nil
		default:
			err = ctx.Err()
		}
		if err != nil {
			return 0, err
		}
	}
	n, err = f.feed.Next(ctx, dst)
	if n == 0 || err != nil {
		return n, err
	}
	f.position = dst[n-1].Zxid
	hasChanges := func(txn sdk.Transaction) bool { return len(txn.Changes) > 0 }
	if !slices.ContainsFunc(dst[:n], hasChanges) && f.alarm.isQuietAfter(f.position) {
		err = f.Close()
	}
	return n, err
}

// Close implements sdk.Feed.
func (f *sleepingFeed) Close() error {
	open := f.feed
	if open == nil {
		return nil
	}
	f.feed = nil
	return open.Close()
}
