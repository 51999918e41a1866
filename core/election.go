package core

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/sdk"
)

// When a leader dies, its clients connect to the other nodes at once, and these have no leader yet. A refused client tries
// the next node, which refuses it too, and then many clients report an error to their program. So a node that has just lost
// its leader lets clients wait for the next one. When an election takes longer than readOnlyWait, the node refuses them: it
// may be cut off, and another node may serve.

// A node notices only a moment after the leader's death that it has no leader. unnoticedTime is how long that takes at most.
const unnoticedTime = 100 * time.Millisecond

// change tells any number of goroutines that something has changed.
type change struct {
	mu   sync.Mutex
	next chan struct{}
}

// wait returns a channel that is closed with the next change.
func (c *change) wait() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.next == nil {
		c.next = make(chan struct{})
	}
	return c.next
}

func (c *change) signal() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.next != nil {
		close(c.next)
		c.next = nil
	}
}

// awaitLeader waits until this node has a leader, or for readOnlyWait since it had one. It reports whether the session that
// was refused with err should be opened again.
func (l *leadership) awaitLeader(ctx context.Context, stopped <-chan struct{}, err error) bool {
	changed := l.servingChanged.wait() // first, so that no change is missed
	var within time.Duration
	switch why := l.serving.Load(); {
	case !errors.Is(err, sdk.ErrNotServing), why == &errStopping, l.hopeless() != nil:
		return false
	case !l.hadLeader.Load(): // it starts: the members of a new cluster have not told yet where clients find them
		return false
	case why != nil:
		within = readOnlyWait - l.leaderless()
	case errors.Is(err, replica.ErrNoLeader), errors.Is(err, errNoLeader):
		within = unnoticedTime
	}
	if within <= 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	select {
	case <-changed:
	case <-stopped:
	case <-ctx.Done():
	}
	return true
}
