package tree

import "sort"

// births says after which capture each node was created. A tree that grows gives out consecutive numbers, so millions of
// nodes that are created during a snapshot take one entry.
type births struct {
	spans  []span           // in ascending order
	others map[number]int64 // numbers that came after a higher one
}

// span is the nodes from first to last, which were created after the same capture.
type span struct {
	first, last number
	capture     int64
}

// add enters a node, once.
func (b *births) add(at number, capture int64) {
	switch i := len(b.spans) - 1; {
	case i >= 0 && at == b.spans[i].last+1 && capture == b.spans[i].capture:
		b.spans[i].last = at
	case i < 0 || at > b.spans[i].last:
		b.spans = append(b.spans, span{at, at, capture})
	case b.others == nil:
		b.others = map[number]int64{at: capture}
	default:
		b.others[at] = capture
	}
}

// of is the capture after which a node was created, or 0 if it was not entered.
func (b *births) of(at number) int64 {
	i := sort.Search(len(b.spans), func(i int) bool { return b.spans[i].last >= at })
	if i < len(b.spans) && b.spans[i].first <= at {
		return b.spans[i].capture
	}
	return b.others[at]
}
