package supervisor

import (
	"context"
	"os"
	"os/exec"
	"time"
)

// Run runs the command until it exits, its deadline comes near, or ctx ends. Windows has no SIGTERM, so Run kills the
// command at once. The error says that the command could not be started.
func (j *Job) Run(ctx context.Context) (Result, error) {
	cmd := exec.Command(j.Command[0], j.Command[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = j.Stdin, j.Stdout, j.Stderr
	cmd.Env = append(os.Environ(), j.Env...)
	if err := cmd.Start(); err != nil {
		return Result{}, err
	}
	exited := make(chan struct{})
	go func() { // ends with the command
		_ = cmd.Wait() // ProcessState has the result
		close(exited)
	}()
	cause := j.await(ctx, exited)
	_ = cmd.Process.Kill() // fails if the command has exited
	<-exited
	return Result{Cause: cause, Status: cmd.ProcessState.ExitCode(), Text: cmd.ProcessState.String()}, nil
}

// await waits until the job has to end, and returns the cause.
func (j *Job) await(ctx context.Context, exited <-chan struct{}) Cause {
	for j.Remaining == nil || j.Remaining() > j.Notice {
		select {
		case <-exited:
			return Exited
		case <-ctx.Done():
			return Stopped
		case <-time.After(renewInterval):
		}
	}
	return Expired
}
