package disk

import (
	"sync/atomic"
	"time"
)

// pace remembers how long the last two writes took.
type pace struct{ last, before atomic.Int64 }

func (p *pace) note(took time.Duration) { p.before.Store(p.last.Swap(int64(took))) }

// WriteTime returns how long this disk takes at present to write entries or a term. One slow write alone does not count.
func (s *Store) WriteTime() time.Duration {
	return time.Duration(min(s.pace.last.Load(), s.pace.before.Load()))
}
