//go:build !windows

package conform

import (
	"errors"
	"os/exec"
	"syscall"
)

func signalStop(pid int) error { return syscall.Kill(pid, syscall.SIGSTOP) }
func signalGo(pid int) error   { return syscall.Kill(pid, syscall.SIGCONT) }
func kill(pid int) error       { return syscall.Kill(pid, syscall.SIGKILL) }
func alive(pid int) bool       { return !errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) }

// runAndEndChildren returns the output of a command, and kills what the command has left in its process group.
func runAndEndChildren(cmd *exec.Cmd) ([]byte, error) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := cmd.CombinedOutput()
	if cmd.Process != nil {
		_ = kill(-cmd.Process.Pid) // the group may be empty
	}
	return out, err
}
