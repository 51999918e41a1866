package admission

import (
	"context"
	"math/rand/v2"
	"time"
)

// sampleInterval is the mean time between two samples. It varies, so that they do not keep step with a quota's period.
const sampleInterval = 400 * time.Millisecond

// sampleStarvation estimates for how much of the time the process lacks processor time, until ctx ends. A long pause of the
// process counts as one sample only.
func (c *Controller) sampleStarvation(ctx context.Context) {
	for ctx.Err() == nil {
		interval := sampleInterval/2 + rand.N(sampleInterval)
		delay := c.pause(ctx, interval)
		c.mu.Lock()
		c.state.StarvedShare *= 1 - interval.Minutes()
		if delay > longDelay {
			c.state.Starved += interval
			c.state.StarvedShare += interval.Minutes()
		}
		c.mu.Unlock()
	}
}
