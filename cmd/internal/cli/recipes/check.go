package recipes

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/supervisor"
)

// healthCheck runs the shell command of --check, one run at a time.
type healthCheck struct {
	command string
	running sync.Mutex // held while a run has processes
}

// run runs the command, and returns nil if it succeeds. Its processes get SIGKILL when it exits or ctx ends.
func (h *healthCheck) run(ctx context.Context) error {
	h.running.Lock()
	defer h.running.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	job := supervisor.Job{Command: []string{"sh", "-c", h.command}}
	if deadline, ok := ctx.Deadline(); ok {
		job.Remaining = func() time.Duration { return time.Until(deadline) }
	}
	result, err := job.Run(ctx)
	if err == nil && (result.Status != 0 || result.Cause != supervisor.Exited) {
		return errors.New(result.Text)
	}
	return err
}

// wait waits until the current run has no process left. A Registry does not wait for a check whose context has ended.
func (h *healthCheck) wait() {
	h.running.Lock()
	defer h.running.Unlock()
}
