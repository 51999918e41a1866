package copier

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

const (
	// listEvery is the least time between two looks at etcd's list of leases. They take a tenth of the time at most.
	listEvery = time.Second
	// After historyAttempts jumps in a row whose revision etcd compacts meanwhile, the next one aims at the newest.
	historyAttempts = 2
	// maxAttempts limits those jumps, and likewise the comparisons.
	maxAttempts = 10
)

var errQuickCompaction = errors.New("etcd compacts each revision before the copy has read it: let it keep more revisions, and copy again")

// follower keeps Grove at etcd's revision.
type follower struct {
	from     side
	target   *target
	leases   *leases
	progress *progress

	watch    *watch    // from the revision after Grove's; nil if none is open
	newest   int64     // the last revision of etcd that it knows
	nextList time.Time // of the leases
}

func (f *follower) close() {
	if f.watch != nil {
		f.watch.close()
		f.watch = nil
	}
}

// verify returns an error unless Grove has only what an earlier run has copied.
func (f *follower) verify(ctx context.Context) (err error) {
	ours := f.target.revision
	if f.newest, err = f.from.revision(ctx); err != nil {
		return err
	}
	if ours > f.newest {
		return f.ahead()
	}
	if !f.target.isCopy() {
		_, err = compare(ctx, f.from, f.target.side, ours, f.progress)
		f.target.note.Base = 0
	}
	if isCompacted(err) {
		return notACopy(fmt.Errorf("etcd has compacted revision %d, at which Grove is", ours))
	}
	if err != nil {
		return err
	}
	if ours > 1 {
		f.progress.say(fmt.Sprintf("Grove has revision %d already", ours))
	}
	return f.target.record(ctx, false)
}

// ahead returns the error for a Grove that has a later revision than etcd.
func (f *follower) ahead() error {
	return notACopy(fmt.Errorf("etcd is at revision %d, and Grove at %d", f.newest, f.target.revision))
}

// begin brings Grove to etcd's revision, and compares all keys while it follows.
func (f *follower) begin(ctx context.Context, noHistory bool) (err error) {
	switch base := f.target.note.Base; {
	case noHistory && f.target.revision < f.newest:
		err = f.jump(ctx, f.newest)
	case f.target.revision < base:
		err = f.jump(ctx, base)
	case base > 0: // the earlier run may have ended before this
		err = f.target.compact(ctx, base)
	}
	for range maxAttempts {
		if err == nil {
			err = f.catchUp(ctx)
		}
		if err == nil {
			err = f.compare(ctx)
		}
		if !isCompacted(err) {
			return err
		}
		err = nil
	}
	return errQuickCompaction
}

// compare compares the stores at Grove's present revision.
func (f *follower) compare(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	comparing, cancel := context.WithCancel(ctx)
	defer cancel()
	var count int64
	var difference error
	revision, done := f.target.revision, make(chan struct{})
	running.Go(func() {
		defer close(done)
		count, difference = compare(comparing, f.from, f.target.side, revision, f.progress)
	})
	if err := f.followUntil(ctx, done); err != nil {
		return err
	}
	if difference == nil {
		f.progress.say(fmt.Sprintf("copied and compared %d keys of revision %d", count, revision))
	}
	return difference
}

// jump brings Grove to a revision, or to a later one if etcd has compacted that.
func (f *follower) jump(ctx context.Context, base int64) error {
	f.close()
	for attempt := 1; attempt <= maxAttempts; attempt++ {
		err := (&jump{from: f.from, target: f.target, progress: f.progress, base: base}).run(ctx)
		gone, early := errors.AsType[compactedError](err)
		switch {
		case err == nil:
			f.progress.say(fmt.Sprintf("Grove's history begins at revision %d", base))
			return nil
		case !early && !isCompacted(err):
			return err
		case attempt > historyAttempts:
			if base, err = f.from.revision(ctx); err != nil {
				return err
			}
		case early:
			base = gone.oldest
		}
	}
	return errQuickCompaction
}

// catchUp applies the revisions that etcd has now.
func (f *follower) catchUp(ctx context.Context) (err error) {
	f.newest, err = f.from.revision(ctx)
	if err == nil && f.newest < f.target.revision {
		return f.ahead()
	}
	for err == nil && f.target.revision < f.newest {
		before := f.target.revision
		if _, err = f.step(ctx, nil, time.After(callTimeout)); err == nil && f.target.revision == before {
			err = fmt.Errorf("etcd has sent nothing of revision %d for %v", before+1, callTimeout)
		}
	}
	return err
}

// followUntil applies etcd's changes, and follows its list of leases, until a channel is closed.
func (f *follower) followUntil(ctx context.Context, done <-chan struct{}) error {
	for {
		if began := time.Now(); !began.Before(f.nextList) {
			if err := f.leases.follow(ctx, f.target.revision); err != nil {
				return err
			}
			f.nextList = time.Now().Add(max(listEvery, 10*time.Since(began)))
		}
		ended, err := f.step(ctx, done, time.After(time.Until(f.nextList)))
		if ended || err != nil {
			return err
		}
	}
}

// step applies the next events, unless one of the channels is ready first. It reports whether that was done.
func (f *follower) step(ctx context.Context, done <-chan struct{}, due <-chan time.Time) (bool, error) {
	if f.watch == nil {
		f.watch = f.from.watch(ctx, f.target.revision+1)
	}
	select {
	case events := <-f.watch.events:
		if first := revisionOf(events[0]); first > f.target.revision+1 { // early releases of 3.5 compact the deletes of a revision
			return false, f.jump(ctx, first)
		}
		return false, f.apply(ctx, events)
	case err := <-f.watch.failed:
		if gone, compacted := errors.AsType[compactedError](err); compacted {
			return false, f.jump(ctx, gone.oldest)
		}
		return false, err
	case <-due:
		return false, nil
	case <-done:
		return true, nil
	}
}

func (f *follower) apply(ctx context.Context, events []*mvccpb.Event) error {
	return f.target.apply(ctx, events, func(int) {
		if f.target.revision < f.newest {
			f.progress.count("copied revision %d of %d", f.target.revision, f.newest)
		}
	})
}
