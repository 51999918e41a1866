// Package leap computes where the zxids, the terms and the revisions of a restored cluster continue.
//
// A backup cannot tell which numbers its cluster, or an earlier restore, has given out since. So the numbers continue at the
// clock, which runs faster than any cluster uses them. If the backup is ahead of the clock, they continue a little above the
// backup, so that the clock soon passes them: only then is a restore of any other backup sure to be higher. If it is far
// ahead, they continue at the clock plus some large steps. In both cases the time between two restores separates them.
package leap

const (
	// firstTerm is below the terms of a restored cluster, and above those of any other.
	firstTerm = 1 << 40
	// termStep is 12 days in microseconds.
	termStep = 1_000_000_000_000
	// TermBlock divides the first term of a restored cluster. So all terms of the cluster have the same quotient, which tells
	// it from other restores. The etcd frontend derives its cluster ID from that.
	TermBlock = 100_000
)

// Term returns the first term of a restored cluster, given the last term of its log and the Unix time in microseconds.
func Term(last uint64, micros int64) uint64 {
	term := pass(int64(max(last, firstTerm)), micros-micros%TermBlock, 1000, termStep)
	return uint64(term - term%TermBlock)
}

// IsRestored reports whether a term belongs to a cluster that has begun with a result of Term.
func IsRestored(term uint64) bool { return term > firstTerm }

// These numbers are part of the log's format. They keep revisions below 15 digits until 2051; Lua prints no more exactly.
const (
	revisionsSince    = 1_577_836_800_000 // the year 2020, in Unix milliseconds
	revisionsPerMilli = 100
	revisionStep      = 1_000_000_000_000 // 116 days
	maxMillis         = 1 << 52
)

// Revision returns the revision of a restored subtree, given its last one and the Unix time in milliseconds.
func Revision(last, millis int64) int64 {
	return pass(last, revisionAt(millis), revisionsPerMilli, revisionStep)
}

// RevisionByLargeSteps is Revision below feature level 6.
func RevisionByLargeSteps(last, millis int64) int64 {
	return above(last, revisionAt(millis), revisionStep)
}

func revisionAt(millis int64) int64 {
	return (min(max(millis, 0), maxMillis) - revisionsSince) * revisionsPerMilli
}

// These numbers are part of the log's format too.
const (
	// farAhead, in milliseconds, is more than a wrong time zone puts a clock ahead.
	farAhead = 25 * 3_600_000
	// slowdown is how many times slower than the clock the numbers rise while they are ahead of it.
	slowdown = 8
)

// pass returns a number above last, for a clock that advances by perMilli in a millisecond. If last is ahead by less than a
// limit, pass adds between an eighth and a quarter of that limit: the more, the later it is.
func pass(last, clock, perMilli, step int64) int64 {
	for _, millis := range []int64{90_000, 1_800_000, farAhead} {
		if limit := millis * perMilli; clock <= last && last < clock+limit {
			return last + (2*limit-(last-clock))/slowdown
		}
	}
	return above(last, clock, step)
}

// above adds as many steps to the clock as it needs to pass last.
func above(last, clock, step int64) int64 {
	if clock > last {
		return clock
	}
	return clock + ((last-clock)/step+1)*step
}
