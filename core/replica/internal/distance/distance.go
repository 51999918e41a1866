// Package distance tells the round trip of a network from the delays of a busy machine, and spreads work over it.
package distance

import (
	"math"
	"time"
)

// Steps is the number of log entries, or of rounds of reads, that begin within one round trip to a distant member.
const Steps = 8

const (
	least    = 4 * time.Millisecond // the shortest round trip that counts as distant
	doubling = 10 * time.Second     // the least time in which an estimate doubles
)

// Estimate follows the shortest recent round trip. It falls at once and rises slowly, because a starved CPU delays most
// messages, and a network delays all. The zero value knows no round trip.
type Estimate struct {
	roundTrip time.Duration
	measured  time.Time
}

// Note takes the time of a message and its reply.
func (e *Estimate) Note(took time.Duration) {
	now := time.Now()
	limit := float64(e.roundTrip) * math.Exp2(min(float64(now.Sub(e.measured))/float64(doubling), 20))
	if e.roundTrip > 0 && limit < float64(took) {
		took = time.Duration(limit)
	}
	e.roundTrip, e.measured = max(took, 100*time.Microsecond), now
}

// RoundTrip returns the estimate, or 0.
func (e *Estimate) RoundTrip() time.Duration { return e.roundTrip }

// Gap returns the time between two steps, or 0 if the round trip is too short for steps to overlap.
func Gap(roundTrip time.Duration) time.Duration {
	if roundTrip < least {
		return 0
	}
	return max(roundTrip/Steps, time.Millisecond)
}
