package store

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// ScrubPause is the usual value of [Config.ScrubPause].
const ScrubPause = 10 * time.Second

const (
	scrubRate    = 1 << 20 // bytes a second
	minScrubWait = 50 * time.Millisecond

	// The server may be replacing a file while the scrub reads it. So a fault counts only if these checks all find it again.
	rechecks     = 3
	recheckPause = 200 * time.Millisecond
)

// ErrDamaged means that the server must stop, so that [Store.Prepare] can repair a file.
var ErrDamaged = errors.New("a file is damaged")

// ErrSkippable is an ErrDamaged about messages of the stream of changes. The server may have skipped them for a subscriber.
var ErrSkippable = fmt.Errorf("%w, and has changes in it", ErrDamaged)

// skippable is an ErrSkippable with the name of its block.
type skippable string

func (file skippable) Error() string { return fmt.Sprintf("%v: %s", ErrSkippable, string(file)) }

func (skippable) Unwrap() error { return ErrSkippable }

// SkippedIn returns the NATS account of the stream that an ErrSkippable is about. It reports false for another error.
func SkippedIn(err error) (account string, ok bool) {
	file, ok := errors.AsType[skippable](err)
	return filepath.Base(filepath.Join(string(file), "../../../..")), ok
}

// Scrub checks the files of the running server again and again. It returns [ErrDamaged] with the name of a file, or the
// cause of the end of ctx.
func (s *Store) Scrub(ctx context.Context) (err error) {
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.ranDamaged = s.ranDamaged || errors.Is(err, ErrDamaged)
	}()
	pace := s.pacer(ctx)
	for {
		if err := s.wait(ctx, s.config.ScrubPause); err != nil {
			return err
		}
		for _, root := range s.config.Roots {
			assets, _ := listAssets(root) // the server reports a folder that cannot be read
			for _, a := range assets {
				if err := s.scrubAsset(ctx, a, pace); err != nil {
					return err
				}
			}
		}
	}
}

// pacer returns a function that keeps the reads at scrubRate. It waits once for many small blocks.
func (s *Store) pacer(ctx context.Context) func(bytes int) error {
	var owed time.Duration
	return func(bytes int) error {
		owed += time.Duration(bytes) * time.Second / scrubRate
		if owed < minScrubWait {
			return context.Cause(ctx)
		}
		defer func() { owed = 0 }()
		return s.wait(ctx, owed)
	}
}

func (s *Store) scrubAsset(ctx context.Context, a asset, pace func(bytes int) error) error {
	c := s.checker()
	var stop error
	c.pace = func(bytes int) error {
		stop = pace(bytes)
		return stop
	}
	faults, _ := c.check(a) // after an error, the next pass tries again
	c.pace = nil
	for range rechecks {
		faults = slices.DeleteFunc(faults, func(f fault) bool { return f.torn })
		if stop != nil || len(faults) == 0 {
			return stop
		}
		stop = s.wait(ctx, recheckPause)
		again, _ := c.check(a)
		faults = slices.DeleteFunc(faults, func(f fault) bool { return !slices.Contains(again, f) })
	}
	if len(faults) == 0 {
		return stop
	}
	f := faults[len(faults)-1] // that of the blocks is the last
	return s.damage(f.file, f.part == inBlock)
}

// damage returns the error of Scrub for a file.
func (s *Store) damage(file string, isBlock bool) error {
	if isBlock && strings.HasSuffix(filepath.Dir(file), filepath.Join("streams", s.config.Stream, messagesDir)) {
		return skippable(file)
	}
	return fmt.Errorf("%w: %s", ErrDamaged, file)
}

// wait returns nil after a time, unless ctx ends or the server has met damage before.
func (s *Store) wait(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case file := <-s.suspect:
		return s.damage(file, true)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Shortened records that the running server has cut a block at a damaged record. The rest looks intact, but the stream
// has a hole. Scrub returns at once.
func (s *Store) Shortened(file string) {
	s.mu.Lock()
	s.shortened[file] = true
	s.mu.Unlock()
	select {
	case s.suspect <- file:
	default:
	}
}

func (s *Store) checker() checker {
	s.mu.Lock()
	defer s.mu.Unlock()
	return checker{keys: s.config.Keys, shortened: maps.Clone(s.shortened)}
}
