package filesync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"
)

// commandGrace is the time from SIGTERM to SIGKILL.
const commandGrace = 5 * time.Second

// outputGrace is how long each output of a program may stay open after its exit, before Run returns anyway.
const outputGrace = time.Second / 2

// Program runs a program. If output is not nil, it gets a copy of what the program prints, from any goroutine.
type Program func(ctx context.Context, output io.Writer) error

// Command is a program that runs after the files have changed. Unlike a supervisor.Job, it may leave processes running, as
// a script that restarts a daemon does.
type Command struct {
	Args           []string
	Name           string // for errors; Args[0] by default
	Timeout        time.Duration
	Stdout, Stderr io.Writer
}

// Run is a [Program]. It returns nil if the program exits with status 0 in time.
func (c Command) Run(ctx context.Context, output io.Writer) error {
	ctx, cancel := context.WithTimeoutCause(ctx, c.Timeout, fmt.Errorf("stopped after %v (--command-timeout)", c.Timeout))
	defer cancel()
	cmd := exec.CommandContext(ctx, c.Args[0], c.Args[1:]...)
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = c.Stdout, c.Stderr, commandGrace
	if output != nil {
		for _, stream := range []*io.Writer{&cmd.Stdout, &cmd.Stderr} {
			pipe, flush, err := pipeTo(io.MultiWriter(output, *stream))
			if err != nil {
				return err
			}
			defer flush()
			*stream = pipe
		}
	}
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
	return fmt.Errorf("%s: %w", cmp.Or(c.Name, c.Args[0]), err)
}

// pipeTo returns a pipe that leads to w, and a function that closes the pipe and waits for its data. Its goroutine ends when
// the last process has closed the pipe. The pipes of os/exec close earlier, so that a daemon would get SIGPIPE.
func pipeTo(w io.Writer) (pipe *os.File, flush func(), err error) {
	r, pipe, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer r.Close()
		_, _ = io.Copy(w, r)
		_, _ = io.Copy(io.Discard, r) // the program continues if w fails
	}()
	return pipe, func() {
		_ = pipe.Close() // has no data to flush
		select {
		case <-done:
		case <-time.After(outputGrace):
		}
	}, nil
}
