package keys

import (
	"iter"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// writeOrder finds the writes of a transaction that lie in a span, without visiting the others. It keeps their indexes in
// runs that are sorted by key. Each run is more than twice as long as the next, so there are few of them.
type writeOrder struct {
	runs  [][]int
	count int // of the writes in the runs
}

// in returns the indexes of the writes in a span. Between two calls, writes may only grow.
func (o *writeOrder) in(writes []Write, span sdk.KeySpan) iter.Seq[int] {
	if o.count < len(writes) {
		o.add(writes)
	}
	runs := o.runs
	return func(yield func(int) bool) {
		for _, run := range runs {
			at, _ := slices.BinarySearchFunc(run, span.Start, func(i int, key string) int { return strings.Compare(writes[i].Key, key) })
			for ; at < len(run) && span.Has(writes[run[at]].Key); at++ {
				if !yield(run[at]) {
					return
				}
			}
		}
	}
}

// add makes a run of the new writes, and of the last runs if these are not much longer.
func (o *writeOrder) add(writes []Write) {
	run := make([]int, 0, len(writes)-o.count)
	for ; o.count < len(writes); o.count++ {
		run = append(run, o.count)
	}
	for last := len(o.runs) - 1; last >= 0 && len(o.runs[last]) <= 2*len(run); last-- {
		run, o.runs = append(o.runs[last], run...), o.runs[:last]
	}
	slices.SortFunc(run, func(a, b int) int { return strings.Compare(writes[a].Key, writes[b].Key) })
	o.runs = append(o.runs, run)
}
