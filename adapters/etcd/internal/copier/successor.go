package copier

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
)

// successor is the process that continues the relay after this run. The relay keeps working while it starts.
type successor struct {
	detach   func(context.Context) (string, error) // see Copy.Detach
	mirror   *mirror
	progress *progress

	cancel   context.CancelFunc // nil before start
	starting sync.WaitGroup     // the goroutine of start, which finish ends
	runs     atomic.Bool
}

// start starts the process, once. If that fails it stops the mirror, so that the run still ends.
func (s *successor) start(ctx context.Context) {
	if s.cancel != nil {
		return
	}
	ctx, s.cancel = context.WithCancel(ctx)
	s.starting.Go(func() {
		name, err := s.detach(ctx)
		if err == nil {
			s.progress.say(fmt.Sprintf("all leases have moved; %s keeps them alive in etcd until you stop etcd or lift the fence", name))
			s.runs.Store(true)
		} else if ctx.Err() == nil {
			s.progress.say(fmt.Sprintf("the leases will run out in etcd, because no process could take them over: %v; %s", err, reviveLeases))
			s.mirror.stop()
		}
	})
}

// finish gives up a start that is under way, and reports whether the process runs.
func (s *successor) finish() bool {
	if s.cancel != nil {
		s.cancel()
	}
	s.starting.Wait()
	return s.runs.Load()
}
