//go:build unix

package recipes

import (
	"os"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// configureTermination makes cancelling run end its whole process group: with SIGTERM, and with SIGKILL after grace. On a
// terminal, the child stays in the process group of this program so that it can read input, and only the child gets the
// signal. The caller calls finish after the child has exited, because its descendants may outlive it.
func configureTermination(run *exec.Cmd, grace time.Duration) (finish func()) {
	run.SysProcAttr = childAttributes()
	if in, ok := run.Stdin.(*os.File); ok {
		if _, err := unix.IoctlGetInt(int(in.Fd()), unix.TIOCGPGRP); err == nil {
			run.Cancel = func() error { return run.Process.Signal(syscall.SIGTERM) }
			return func() {}
		}
	}
	run.SysProcAttr.Setpgid = true
	var deadline time.Time // set by Cancel, which returns before run.Wait does
	run.Cancel = func() error {
		deadline = time.Now().Add(grace)
		return syscall.Kill(-run.Process.Pid, syscall.SIGTERM)
	}
	return func() {
		for !deadline.IsZero() && syscall.Kill(-run.Process.Pid, 0) == nil {
			if time.Now().After(deadline) {
				_ = syscall.Kill(-run.Process.Pid, syscall.SIGKILL)
				return
			}
			time.Sleep(10 * time.Millisecond) // no system call waits for the children of another process
		}
	}
}

func childExitStatus(exit *exec.ExitError) int {
	if status, ok := exit.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return exitSignal + int(status.Signal())
	}
	return exit.ExitCode()
}
