package leap

import "math"

// These numbers are part of the log's format.
const (
	// ZxidsPerMilli is the rate of the clock of zxids. No cluster makes that many transactions in each millisecond of a
	// term, so zxids do not overtake the clock. They fit into the 53 bits of numbers in JSON.
	ZxidsPerMilli = 1 << 10
	// zxidStep is 199 days.
	zxidStep = 1 << 44
	// maxClockSkew is how far zxids may be ahead without a large step below feature level 6: one minute.
	maxClockSkew = 60_000 * ZxidsPerMilli
)

func zxidAt(millis int64) int64 { return min(max(millis, 0), maxMillis) * ZxidsPerMilli }

// Epoch returns the zxid after which the next epoch begins. It takes the last zxid, the time of the entry before, and the
// present time, both in Unix milliseconds.
//
// Zxids that are ahead of the clock let it catch up, because an earlier backup does not know their lead. They still count a
// part of the time since the entry before, so that a server on an old copy of its folder skips those that it has lost.
func Epoch(last, before, now int64) int64 {
	clock := zxidAt(now)
	if clock > last {
		return clock
	}
	idle := min(max(clock-zxidAt(before), 0), last-clock, math.MaxInt64-last)
	return last + ZxidsPerMilli + idle/slowdown
}

// EpochByLargeSteps is Epoch below feature level 6.
func EpochByLargeSteps(last, now int64) int64 {
	clock := zxidAt(now)
	if clock <= last && (last-clock < maxClockSkew || last > math.MaxInt64-zxidStep) {
		return last + ZxidsPerMilli
	}
	return above(last, clock, zxidStep)
}

// Zxid returns the zxid above which a restored cluster continues. It takes the last zxid of the backup, the time of its last
// entry, and the present time, both in Unix milliseconds.
func Zxid(last, saved, now int64) int64 {
	if last > math.MaxInt64-2*zxidStep {
		return last
	}
	clock, age := zxidAt(now), zxidAt(now)-zxidAt(saved)
	passed := pass(last, clock, ZxidsPerMilli, zxidStep)
	if age <= 0 || age > zxidStep { // one of the clocks may be wrong, so the age tells nothing
		return passed
	}
	lost := last + 2*age/slowdown // twice what Epoch and the transactions have added since, while they were ahead
	if last-clock < farAhead*ZxidsPerMilli {
		return max(clock, lost)
	}
	return max(passed, lost)
}
