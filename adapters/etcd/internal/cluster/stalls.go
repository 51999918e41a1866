package cluster

import (
	"context"
	"sync"
	"time"
)

const (
	stallTime  = 2 * pollInterval       // without a poll means that the process has stood still
	settleTime = 500 * time.Millisecond // in which it reads what has arrived meanwhile
)

// Stalls notices that the process has stood still. It then reads old requests before it learns that their clients have hung
// up. Many goroutines may use it at once.
type Stalls struct {
	mu           sync.Mutex // guards the fields below
	ran, settled time.Time
}

// note notes that the process runs, and returns the time until its last stall has settled.
func (s *Stalls) note() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if !s.ran.IsZero() && now.Sub(s.ran) > stallTime {
		s.settled = now.Add(settleTime)
	}
	s.ran = now
	return s.settled.Sub(now)
}

// Abandoned returns the cause if the context of a request has ended. Right after a stall it first waits briefly for that.
func (s *Stalls) Abandoned(ctx context.Context) error {
	if left := s.note(); left > 0 {
		select {
		case <-ctx.Done():
		case <-time.After(left):
		}
	}
	return context.Cause(ctx)
}
