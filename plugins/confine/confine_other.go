//go:build !linux || !(amd64 || arm64)

package confine

import (
	"errors"
	"os/exec"
)

// Check returns why this system cannot confine a process, or nil if it can.
func Check() error { return errors.New("only Linux on amd64 and arm64 can confine a process") }

// Sandbox has the rules of one process.
type Sandbox struct{}

// Start only calls start on this system.
func Start(_ *exec.Cmd, _ string, _ Limits, start func() error) (*Sandbox, error) {
	return new(Sandbox), start()
}

// Outdated returns nil on this system.
func (*Sandbox) Outdated(Limits) error { return nil }
