package plugins

import "time"

const (
	firstPause = 100 * time.Millisecond
	lastPause  = 30 * time.Second
	settled    = time.Minute // a plugin that has run for this long starts over with the first pause
	loopEnds   = 5           // so many runs in a row that end before they have settled are a crash loop
)

// backoff decides how long a plugin that has ended waits for its next start.
type backoff struct{ pause time.Duration }

// next is the pause after a run of the given length.
func (b *backoff) next(ran time.Duration) time.Duration {
	switch {
	case b.pause == 0 || ran >= settled:
		b.pause = firstPause
	default:
		b.pause = min(2*b.pause, lastPause)
	}
	return b.pause
}
