//go:build unix

package supervisor

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"
)

// Run runs the job until the command exits, its deadline comes near, or ctx ends. Then all its processes get SIGTERM, and
// later SIGKILL. Run returns when none is left. The error says that the command could not be started.
func (j *Job) Run(ctx context.Context) (Result, error) {
	s, err := supervisors.start(j)
	if err != nil {
		return Result{}, fmt.Errorf("start the supervisor of %s: %w", j.Command[0], err)
	}
	defer s.close()
	exited := make(chan struct{})
	go func() { // ends with the supervisor
		supervisors.wait(s)
		close(exited)
	}()
	j.direct(ctx, s, exited)

	var r report
	if gob.NewDecoder(s.report).Decode(&r) != nil {
		killTime := min(now()+j.Grace, j.deadline())
		supervisors.orphans().end(func() instant { return min(killTime, j.deadline()) })
		status, text := describe(s.cmd.ProcessState.Sys().(syscall.WaitStatus))
		return Result{Cause: Stopped, Status: max(status, 1), Text: "its supervisor has died (" + text + ")"}, nil
	}
	if r.StartError != "" {
		return Result{}, errors.New(r.StartError)
	}
	return r.Result, nil
}

// direct sends the assignment and then orders, until the supervisor has exited. A send fails only if the supervisor is gone.
func (j *Job) direct(ctx context.Context, s *child, exited <-chan struct{}) {
	orders := gob.NewEncoder(s.orders)
	_ = orders.Encode(assignment{
		Command: j.Command, Grace: j.Grace, Notice: j.Notice, AtTerminal: s.atTerminal, Deadline: j.deadline(),
	})
	for done := ctx.Done(); ; {
		select {
		case <-exited:
			return
		case <-done:
			done = nil
		case <-time.After(renewInterval):
		}
		_ = s.cmd.Process.Signal(syscall.SIGCONT) // a stopped supervisor would miss the deadline
		_ = orders.Encode(order{Stop: ctx.Err() != nil, Deadline: j.deadline()})
	}
}

func (j *Job) deadline() instant {
	if j.Remaining == nil {
		return never
	}
	start := now() // first, so that a pause between the two calls makes the deadline earlier
	return start + j.Remaining()
}

// hasTerminal reports whether this program has a controlling terminal. A command may use it even if its standard streams are
// redirected, as ssh does to ask for a password.
func hasTerminal() bool {
	terminal, err := os.OpenFile("/dev/tty", os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err == nil {
		terminal.Close()
	}
	return err == nil
}
