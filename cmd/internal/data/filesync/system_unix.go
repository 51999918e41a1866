//go:build unix

package filesync

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
)

func syncDirectory(root *os.Root, name string) error {
	f, err := root.Open(name)
	if err != nil {
		return err
	}
	if err = f.Sync(); errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		err = nil // some file systems cannot sync a directory
	}
	return errors.Join(err, f.Close())
}

// useProcessGroup makes the end of a command's context send SIGTERM to the command and its descendants. The result
// sends them SIGKILL.
func useProcessGroup(cmd *exec.Cmd) (kill func()) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	return func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) } // fails if all have exited
}
