package plugin

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"strings"
	"syscall"
)

// CheckFile returns an error unless the program exists, can be executed, and has the configured checksum.
func (c *Client) CheckFile() error {
	path, err := exec.LookPath(c.command.Path)
	if err != nil {
		return withFileRemedy(c.command.Path, err)
	}
	return checkPin(path, c.command.SHA256)
}

// withFileRemedy adds what helps to the error for a program that cannot be executed.
func withFileRemedy(path string, err error) error {
	missing := errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist)
	switch {
	case missing && strings.Contains(path, " "):
		return fmt.Errorf("%w; give command only the program's absolute path, and put its arguments into args", err)
	case missing, errors.Is(err, exec.ErrDot):
		return fmt.Errorf("%w; give command the program's absolute path on this member", err)
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.ENOEXEC):
		return fmt.Errorf("%w; command must be an executable program for this machine, or an interpreter with the script in args", err)
	}
	return err
}

// CheckSettings starts the program, gives it its settings and stops it again. The frontend does not serve, so another
// process of it may run meanwhile. The error says why the program did not start, or why it refused the settings.
func (c *Client) CheckSettings(ctx context.Context) error {
	command := c.command
	command.Socket = nil // this process must not accept connections
	running, err := launch(ctx, command, c.log)
	if err != nil {
		return markConflict(err, c.atHandshake.Load())
	}
	return markConflict(running.stopAfter(c.configure(ctx, running.rpc, c.settings.get())), c.atConfigure.Load())
}

// conflictError is a failure of CheckSettings that the client's running process may have caused.
type conflictError struct{ error }

func (e conflictError) Unwrap() error { return e.error }

// Inconclusive tells the supervisor that the program may work after the running process has stopped.
func (conflictError) Inconclusive() {}

// markConflict marks the error of a step, given the resources that the running process held after the same step.
func markConflict(err error, held *resources) error {
	if err != nil && !errors.Is(err, errNoStart) && held.mayConflict() {
		return conflictError{err}
	}
	return err
}
