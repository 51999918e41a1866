package publisher

import (
	"context"
	"slices"
	"sync"
)

// SubjectBudget divides the memory for subjects among the streams that one member publishes. A stream may take what the
// others leave. When they need more, the largest ones shrink to equal parts. Many goroutines use it at once.
type SubjectBudget struct {
	each int64 // the most for one stream

	mu     sync.Mutex // guards the fields below, and those of the shares
	total  int64
	shares map[*subjectShare]bool
}

// subjectShare is the part of one stream in a budget.
type subjectShare struct {
	budget  *SubjectBudget
	used    int64              // at the last count
	recount bool               // the limit has fallen below that since
	wake    context.CancelFunc // ends the publisher's wait for changes
}

// NewSubjectBudget returns a budget that gives a stream at most some bytes, or nil for no limit if they are 0.
func NewSubjectBudget(bytes int64) *SubjectBudget {
	if bytes <= 0 {
		return nil
	}
	return &SubjectBudget{each: bytes, total: bytes, shares: map[*subjectShare]bool{}}
}

// Limit returns the most bytes of one stream, or 0 for no limit. It accepts nil.
func (b *SubjectBudget) Limit() int64 {
	if b == nil {
		return 0
	}
	return b.each
}

// SetTotal sets the bytes of all streams together. It accepts nil.
func (b *SubjectBudget) SetTotal(bytes int64) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.total != bytes {
		b.total = bytes
		b.wakeLargest(nil)
	}
}

// join adds a stream until its share leaves.
func (b *SubjectBudget) join() *subjectShare {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := &subjectShare{budget: b, wake: func() {}}
	b.shares[s] = true
	return s
}

// limit returns the highest limit for each stream at which all fit, even if one grows. That may be nil. The caller holds mu.
func (b *SubjectBudget) limit(growing *subjectShare) int64 {
	var sizes []int64
	for s := range b.shares {
		if s == growing {
			sizes = append(sizes, b.each)
		} else {
			sizes = append(sizes, min(s.used, b.each))
		}
	}
	slices.Sort(sizes)
	left := b.total
	for i, size := range sizes {
		if part := left / int64(len(sizes)-i); size > part {
			return max(part, 1)
		}
		left -= size
	}
	return b.each
}

// equalPart divides the budget evenly among the streams. The caller holds mu.
func (b *SubjectBudget) equalPart() int64 { return min(b.each, b.total/int64(len(b.shares))) }

// wakeLargest makes the streams above the limit count again, except one. The caller holds mu.
func (b *SubjectBudget) wakeLargest(except *subjectShare) {
	limit := b.limit(nil)
	for s := range b.shares {
		if s != except && s.used > limit {
			s.recount = true
			s.wake()
		}
	}
}

func (s *subjectShare) leave() {
	s.budget.mu.Lock()
	defer s.budget.mu.Unlock()
	delete(s.budget.shares, s)
}

// report takes the result of a count, and returns the stream's limit.
func (s *subjectShare) report(used int64) (limit int64) {
	s.budget.mu.Lock()
	defer s.budget.mu.Unlock()
	grown := used > s.used
	s.used, s.recount = used, false
	if grown { // or two streams that cannot shrink would wake each other for ever
		s.budget.wakeLargest(s)
	}
	return s.budget.limit(s)
}

// isDue reports whether the stream must count its subjects, after it has sent some that cost so much.
func (s *subjectShare) isDue(uncounted int64) bool {
	b := s.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	return s.recount || uncounted > s.countIntervalLocked()
}

// countInterval returns the cost of the subjects that the stream may send between two counts.
func (s *subjectShare) countInterval() int64 {
	s.budget.mu.Lock()
	defer s.budget.mu.Unlock()
	return s.countIntervalLocked()
}

func (s *subjectShare) countIntervalLocked() int64 {
	return max(min(s.used, s.budget.each), s.budget.equalPart()) / countsPerLimit
}

// guaranteed returns the stream's limit if all streams are full.
func (s *subjectShare) guaranteed() int64 {
	s.budget.mu.Lock()
	defer s.budget.mu.Unlock()
	return s.budget.equalPart()
}

// untilRecount returns a context that ends when the stream must shrink for others.
func (s *subjectShare) untilRecount(ctx context.Context) (context.Context, context.CancelFunc) {
	s.budget.mu.Lock()
	defer s.budget.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	s.wake = cancel
	if s.recount {
		cancel()
	}
	return ctx, cancel
}

// usage returns the fraction of its limit that the stream has taken.
func (s *subjectShare) usage() float64 {
	s.budget.mu.Lock()
	defer s.budget.mu.Unlock()
	return float64(s.used) / float64(s.budget.limit(s))
}
