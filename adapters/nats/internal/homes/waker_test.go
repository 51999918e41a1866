package homes

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

// changeLog is a host whose transaction n changes paths[n-1].
type changeLog struct {
	sdk.Host
	mu    sync.Mutex
	paths []string
	floor int64
	grown chan struct{}
}

func (l *changeLog) write(drop bool, paths ...string) {
	l.mu.Lock()
	if l.paths = append(l.paths, paths...); drop {
		l.floor = int64(len(l.paths))
	}
	close(l.grown)
	l.grown = make(chan struct{})
	l.mu.Unlock()
	synctest.Wait()
}

func (l *changeLog) Follow(_ context.Context, want sdk.Following) (sdk.Feed, error) {
	filter, err := feed.NewFilter(want)
	return &logFeed{l, filter, want.From}, err
}

type logFeed struct {
	*changeLog
	filter feed.Filter
	at     int64
}

func (f *logFeed) Close() error { return nil }

func (f *logFeed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	for {
		f.mu.Lock()
		paths, floor, grown := f.paths, f.floor, f.grown
		f.mu.Unlock()
		if f.at < floor {
			return 0, &sdk.CompactedError{Floor: floor}
		}
		if f.at < int64(len(paths)) {
			f.at++
			dst[0] = f.filter.Pick(sdk.Transaction{Zxid: f.at, Changes: []sdk.Change{{Path: paths[f.at-1]}}})
			return 1, nil
		}
		select {
		case <-grown:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

func TestStreamSleepsThroughTheChangesOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &changeLog{grown: make(chan struct{})}
		w := newWaker(log)
		go w.run(t.Context())
		read := func(root, pattern string) (expect func(...string)) {
			events := make(chan string, 1000)
			f := &sleepingFeed{alarm: w.add([]string{root}, int64(len(log.paths)), nil), progress: time.Minute, passed: func(int64) {}}
			f.open = func(from int64) (sdk.Feed, error) {
				events <- fmt.Sprint("opens after ", from)
				return log.Follow(t.Context(), sdk.Following{From: from, Paths: []string{pattern}})
			}
			go func() {
				for txns := make([]sdk.Transaction, 1); ; {
					if _, err := f.Next(t.Context(), txns); err != nil {
						events <- "fails"
						return
					}
					events <- fmt.Sprint(txns[0].Zxid, " has ", len(txns[0].Changes))
				}
			}()
			return func(want ...string) {
				t.Helper()
				synctest.Wait()
				var got []string
				for len(events) > 0 {
					got = append(got, <-events)
				}
				if !slices.Equal(got, want) {
					t.Fatalf("the feed of %s: %q, want %q", root, got, want)
				}
			}
		}
		red := read("/red", "/red/**")
		log.write(false, "/b**e/early", "/reddish")
		blue := read("/b**e", "/b*e/**") // its change came before its alarm, and its root is no valid pattern
		blue("opens after 0", "1 has 1", "2 has 0")
		red()

		log.write(false, slices.Repeat([]string{"/other"}, 98)...)
		log.write(false, "/red/deep/node", "/other")
		red("opens after 100", "101 has 1", "102 has 0")
		blue()
		log.write(false, "/b**e", "/other")
		blue("opens after 102", "103 has 1", "104 has 0")

		time.Sleep(3 * time.Minute)
		red("104 has 0")
		log.write(true, "/red/lost")
		red("opens after 104", "fails")
	})
}

func TestOnlyALastingFaultIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var k Keeper
		r := &run{faults: faults{timeout: 20 * time.Second, log: slog.New(slog.DiscardHandler), open: map[faultKey]fault{}}}
		r.record.Store(new(record))
		k.current.Store(r)
		for second := range 22 {
			if k.Warning() != "" && second <= 20 {
				t.Fatalf("a warning after %d s", second)
			}
			r.faults.note(7, ofFeeder, errors.New("/secret/path"))
			if second%21 == 0 {
				r.faults.note(8, ofFeeder, errBehind)
			}
			time.Sleep(time.Second)
		}
		if warning := k.Warning(); !strings.Contains(warning, "[7]") || strings.Contains(warning, "secret") {
			t.Errorf("the warning is %q", warning)
		}
		time.Sleep(faultMemory)
		if warning := k.Warning(); warning != "" {
			t.Errorf("after the last failure: %q", warning)
		}
	})
}
