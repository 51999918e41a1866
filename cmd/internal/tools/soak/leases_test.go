package soak

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"
)

func TestLeaseThatEndsEarlyOrInPartsFailsTheRun(t *testing.T) {
	promised := time.Now()
	for name, test := range map[string]struct {
		era  int64
		left int
		seen time.Duration
		want error
	}{
		"in time":          {seen: time.Millisecond},
		"early":            {seen: -time.Millisecond, want: ErrLease},
		"in parts":         {seen: time.Millisecond, left: 1, want: ErrLease},
		"before a restore": {seen: -time.Millisecond, era: -1},
	} {
		l := &leases{era: new(atomic.Int64)}
		l.record(test.era, "7", test.left, promised.Add(test.seen), promised)
		if err := (&Summary{Leases: &l.summary}).Err(); !errors.Is(err, test.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestHoldersOfTheSharedLockAreJudgedByTheirWritesAndLeases(t *testing.T) {
	start := time.Now()
	holder := func(token int64, got, promised time.Duration, writes ...int64) *hold {
		return &hold{lock: sharedLockPath, queued: true, token: token, asked: start, got: start.Add(got), writes: writes,
			beliefs: []belief{{promised: start.Add(promised), node: overHTTP}}}
	}
	for name, test := range map[string]struct {
		first              *hold
		overlaps, unfenced int
	}{
		"writes after the next one has queued":  {first: holder(1, 1, 4, 10)},
		"writes after the next one has written": {first: holder(1, 1, 4, 10, 21), unfenced: 1},
		"loses the lock before its lease ends":  {first: holder(1, 1, 6, 10), overlaps: 1},
	} {
		s := checkHolds([]*hold{test.first, holder(2, 5, 9, 20)})
		if len(s.Overlaps) != test.overlaps || len(s.Unfenced) != test.unfenced || s.HTTP != 2 {
			t.Errorf("the first holder %s: %+v", name, s)
		}
	}
}
