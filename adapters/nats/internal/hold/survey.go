package hold

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/backlog"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
)

const maxInboxes = 4096 // that a survey remembers

// survey finds out in the background what the stream will hold.
type survey struct {
	index atomic.Pointer[backlog.Index] // nil until it is done
	stop  func()                        // ends its goroutine
	asked map[string]time.Time          // the first request of each inbox; the Holder's lock guards it
}

func startSurvey(c Config) *survey {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	s := &survey{stop: func() { cancel(); running.Wait() }, asked: map[string]time.Time{}}
	running.Go(func() {
		for level := slog.LevelWarn; ctx.Err() == nil; level = slog.LevelDebug {
			index, err := c.Survey(ctx)
			if s.index.Store(index); err == nil || ctx.Err() != nil {
				return
			}
			c.Log.Log(ctx, level, "NATS clients cannot learn the size of the stream while it is filled", "error", err)
			select {
			case <-ctx.Done():
			case <-time.After(retryDelay):
			}
		}
	})
	return s
}

// firstAsked returns since when the client of a request has waited for the survey. A program may have one timeout for
// several requests, whose reply subjects differ only in the last token.
func (s *survey) firstAsked(r *embedded.Request) time.Time {
	inbox := r.Reply[:max(strings.LastIndexByte(r.Reply, '.'), 0)]
	if first, known := s.asked[inbox]; known {
		return first
	}
	if len(s.asked) < maxInboxes {
		s.asked[inbox] = r.Arrived
	}
	return r.Arrived
}
