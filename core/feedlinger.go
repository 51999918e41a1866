package core

import (
	"time"
)

const (
	rateWindow      = 100 * time.Millisecond // over which a linger measures the rate of transactions
	calmRate        = 1000                   // transactions per second up to which it has its base length
	maxLingerFactor = 4
)

// linger decides how long a reader of the feed collects changes; see sdk.Following.Linger. The length grows with the rate
// of writes, because a busy server needs its processors more than a subscriber needs a few milliseconds. One goroutine
// uses it.
type linger struct {
	base  time.Duration
	extra time.Duration // because of the rate in the last window
	until time.Time     // when the reader may return changes again

	since time.Time // the start of the present window
	count int       // its transactions
}

// record notes that the reader has returned count transactions. If these were all that there were, it begins to linger.
func (l *linger) record(now time.Time, count int, all bool) {
	l.count += count
	if elapsed := now.Sub(l.since); elapsed >= rateWindow {
		factor := min(max(float64(l.count)/elapsed.Seconds()/calmRate, 1), maxLingerFactor)
		l.extra, l.since, l.count = time.Duration(float64(l.base)*(factor-1)), now, 0
	}
	if all {
		l.until = now.Add(l.base + l.extra)
	}
}

// shorten ends the linger after its base length. A longer one gives the reader more to do at once, and on a small machine
// that delays the clients that wait for single writes.
func (l *linger) shorten(now time.Time) {
	if end := now.Add(l.base); end.Before(l.until) {
		l.until = end
	}
}
