package cluster

import (
	"context"
	"sync/atomic"
	"time"
)

const (
	briefRoute  = 5 * time.Second // a route that ends sooner may have collided
	redialDelay = time.Second
)

// redial keeps the routes of two servers from colliding again and again. If both connect at once, each closes another one
// of the two connections as a duplicate. Nats-server then retries at both ends within 100 ms of each other, which is too
// close on a slow link or machine. So the member with the greater id lets the other one connect first.
type redial struct {
	self, other string
	collided    atomic.Bool
}

// await returns when this member may connect to the other one, or when ctx ends.
func (r *redial) await(ctx context.Context) {
	collided := r.collided.Swap(false)
	if !collided || r.self < r.other {
		return
	}
	select {
	case <-time.After(redialDelay):
	case <-ctx.Done():
	}
}

// ended notes how long a route has lasted.
func (r *redial) ended(lasted time.Duration) { r.collided.Store(lasted < briefRoute) }
