package filesync

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"time"
)

// commandGrace is the time from SIGTERM to SIGKILL.
const commandGrace = 5 * time.Second

// Command is a program that runs after the files have changed. Unlike a supervisor.Job, it may leave processes running, as
// a script that restarts a daemon does.
type Command struct {
	Args           []string
	Timeout        time.Duration
	Stdout, Stderr io.Writer
}

// Run runs the program, and returns nil if it exits with status 0 in time.
func (c Command) Run(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, c.Timeout, fmt.Errorf("stopped after %v (--command-timeout)", c.Timeout))
	defer cancel()
	cmd := exec.CommandContext(ctx, c.Args[0], c.Args[1:]...)
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = c.Stdout, c.Stderr, commandGrace
	kill := useProcessGroup(cmd)
	if err := cmd.Start(); err != nil {
		return err
	}
	err := cmd.Wait()
	if err == nil || errors.Is(err, exec.ErrWaitDelay) { // a daemon may keep the output open
		return nil
	}
	if ctx.Err() != nil {
		kill()
		err = context.Cause(ctx)
	}
	return fmt.Errorf("%s: %w", c.Args[0], err)
}
