// Package leap computes where the terms and the revisions of a restored cluster continue.
//
// A backup cannot tell which numbers its cluster, or an earlier restore, has given out since. So the numbers continue at the
// clock, which runs faster than any cluster uses them. If the backup is ahead of the clock, they continue at the clock plus
// some large steps: two restores then still differ by the time between them.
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
	return uint64(above(int64(max(last, firstTerm)), micros-micros%TermBlock, termStep))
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
	return above(last, (min(max(millis, 0), maxMillis)-revisionsSince)*revisionsPerMilli, revisionStep)
}

// above adds as many steps to the clock as it needs to pass last.
func above(last, clock, step int64) int64 {
	if clock > last {
		return clock
	}
	return clock + ((last-clock)/step+1)*step
}
