package backup

import (
	"context"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/replica/question"
)

// exchange sends a body to all other members at once, and passes each answer to learn.
func (c *LastConfig) exchange(ctx context.Context, name question.Name, body []byte, learn func(answer []byte)) {
	var asking sync.WaitGroup
	defer asking.Wait()
	for _, id := range c.Members() {
		if id == c.ID {
			continue
		}
		asking.Go(func() {
			answer, err := question.Ask(ctx, c.Peers, id, name, body)
			if err == nil {
				learn(answer)
			}
		})
	}
}

// repeat calls share until ctx ends: at the start, after a call of wake, and at intervals.
func repeat(ctx context.Context, changed <-chan struct{}, share func()) {
	tick := time.NewTicker(shareInterval)
	defer tick.Stop()
	for {
		share()
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-changed:
		}
	}
}

func wake(changed chan<- struct{}) {
	select {
	case changed <- struct{}{}:
	default:
	}
}
