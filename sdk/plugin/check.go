package plugin

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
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
	launched, err := c.try(ctx, c.command)
	held := c.atHandshake.Load()
	if launched {
		held = c.atConfigure.Load()
	}
	if err != nil && !errors.Is(err, errNoStart) && (held.mayConflict() || c.runningBuildFails(ctx, launched)) {
		return conflictError{err}
	}
	return err
}

// try starts, configures and stops a process. launched reports whether the process has completed the handshake.
func (c *Client) try(ctx context.Context, command Command) (launched bool, err error) {
	command.Socket = nil // this process must not accept connections
	running, err := launch(ctx, command, c.log)
	if err != nil {
		return false, err
	}
	return true, running.stopAfter(c.configure(ctx, running.rpc, c.settings.get()))
}

// interpreter matches the names of common executables that run another program, which may have changed.
var interpreter = regexp.MustCompile(
	`^((ba|da|a|k|z)?sh|busybox|python|pypy|uvx?|node(js)?|deno|bun|ruby|perl|php|lua|java|dotnet|go|timeout|docker|podman)[0-9.]*$`)

// runningBuildFails reports, after a failed trial, whether a second process of the running executable fails at the same
// step. The cause is then outside the program, such as a PID file. It reports false for a script, whose old text is gone.
func (c *Client) runningBuildFails(ctx context.Context, launched bool) bool {
	command, started := c.command, c.started.Load()
	command.Path = fmt.Sprintf("/proc/%d/exe", c.Usage().PID)
	info, err := os.Stat(command.Path)
	if err != nil || started == nil || !os.SameFile(started.info, info) || interpreter.MatchString(filepath.Base(c.command.Path)) {
		return false
	}
	if started.isAt(c.command.Path) { // the trial has run this executable
		return true
	}
	launchedToo, err := c.try(ctx, command)
	return err != nil && launchedToo == launched
}

// conflictError is a failure of CheckSettings that the client's running process may have caused.
type conflictError struct{ error }

func (e conflictError) Unwrap() error { return e.error }

// Inconclusive tells the supervisor that the program may work after the running process has stopped.
func (conflictError) Inconclusive() {}
