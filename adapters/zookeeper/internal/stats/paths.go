package stats

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/grove-coordination/grove/sdk"
)

// maxPaths is how many different paths a PathCounter counts. It counts the requests for further paths together.
const maxPaths = 100_000

// PathTap passes every request to the counters that are attached at the moment. Without any, a request costs one atomic
// load.
type PathTap struct {
	mu       sync.Mutex // held to replace counters
	counters atomic.Pointer[[]*PathCounter]
}

// Attach lets a counter see the requests until detach is called.
func (t *PathTap) Attach(counter *PathCounter) (detach func()) {
	t.update(func(list []*PathCounter) []*PathCounter { return append(list, counter) })
	return func() {
		t.update(func(list []*PathCounter) []*PathCounter {
			return slices.DeleteFunc(list, func(other *PathCounter) bool { return other == counter })
		})
	}
}

// update replaces the list of counters with a changed copy.
func (t *PathTap) update(change func([]*PathCounter) []*PathCounter) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var list []*PathCounter
	if current := t.counters.Load(); current != nil {
		list = slices.Clone(*current)
	}
	if list = change(list); len(list) == 0 {
		t.counters.Store(nil)
		return
	}
	t.counters.Store(&list)
}

// Count passes a request to the attached counters.
func (t *PathTap) Count(op *sdk.Op) {
	if counters := t.counters.Load(); counters != nil {
		for _, counter := range *counters {
			counter.count(op)
		}
	}
}

// PathCount says how often clients have read and written one path.
type PathCount struct {
	Path   string `json:"path"`
	Reads  int64  `json:"reads"`
	Writes int64  `json:"writes"`
}

// PathCounter counts requests by path. Its zero value is ready to use.
type PathCounter struct {
	mu     sync.Mutex // guards the fields below
	counts map[string]*PathCount
	others int64
}

// count counts a request, or each operation of a multi.
func (p *PathCounter) count(op *sdk.Op) {
	if len(op.Ops) > 0 {
		for i := range op.Ops {
			p.count(&op.Ops[i])
		}
		return
	}
	if op.Path == "" {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.counts == nil {
		p.counts = make(map[string]*PathCount)
	}
	count := p.counts[op.Path]
	switch {
	case count == nil && len(p.counts) >= maxPaths:
		p.others++
		return
	case count == nil:
		count = &PathCount{Path: strings.Clone(op.Path)} // the connection reuses the memory of the request
		p.counts[count.Path] = count
	}
	if op.Kind.Writes() {
		count.Writes++
	} else {
		count.Reads++
	}
}

// Counts returns the counts in no order, and the number of requests for paths beyond the limit.
func (p *PathCounter) Counts() (counts []PathCount, others int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	counts = make([]PathCount, 0, len(p.counts))
	for _, count := range p.counts {
		counts = append(counts, *count)
	}
	return counts, p.others
}
