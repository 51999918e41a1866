//go:build !windows

package conform

import (
	"errors"
	"syscall"
)

func signalStop(pid int) error { return syscall.Kill(pid, syscall.SIGSTOP) }
func signalGo(pid int) error   { return syscall.Kill(pid, syscall.SIGCONT) }
func kill(pid int) error       { return syscall.Kill(pid, syscall.SIGKILL) }
func alive(pid int) bool       { return !errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) }
