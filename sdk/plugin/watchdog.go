package plugin

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// A Watchdog finds handlers that hang. A frontend that embeds it is an [sdk.HealthChecker]. The zero value is ready for use,
// by many goroutines.
type Watchdog struct {
	mu      sync.Mutex // guards running
	running map[*time.Time]struct{}
}

// Begin tells the watchdog that a handler begins a request. The handler uses the returned context, which ends after limit,
// and calls done when it has finished. So a handler that waits for a slow server returns in time, and only one that ignores
// its context counts as hung.
func (w *Watchdog) Begin(ctx context.Context, limit time.Duration) (_ context.Context, done func()) {
	deadline := new(time.Now().Add(limit))
	ctx, cancel := context.WithDeadline(ctx, *deadline)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.running == nil {
		w.running = make(map[*time.Time]struct{})
	}
	w.running[deadline] = struct{}{}
	return ctx, func() {
		cancel()
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.running, deadline)
	}
}

// watchdogGrace is the time that a handler has to return after its deadline.
const watchdogGrace = 2 * time.Second

// CheckHealth implements sdk.HealthChecker. It returns an error while a handler runs long after its deadline.
func (w *Watchdog) CheckHealth(context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	hung := 0
	for deadline := range w.running {
		if time.Since(*deadline) > watchdogGrace {
			hung++
		}
	}
	if hung > 0 {
		return fmt.Errorf("handlers hang: %d", hung)
	}
	return nil
}
