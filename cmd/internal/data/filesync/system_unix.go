//go:build unix

package filesync

import (
	"errors"
	"fmt"
	"io/fs"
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

// copyPermissions gives f the mode of old, and the owner and group as far as this process may. It fails if another group
// would change who has access.
func copyPermissions(f *os.File, old fs.FileInfo) error {
	mode := old.Mode().Perm()
	if err := f.Chmod(mode); err != nil {
		return err
	}
	if stat, ok := old.Sys().(*syscall.Stat_t); ok && f.Chown(int(stat.Uid), int(stat.Gid)) != nil {
		if err := f.Chown(-1, int(stat.Gid)); err != nil && mode>>3&7 != mode&7 {
			return fmt.Errorf("cannot keep the group of the file: %w", err)
		}
	}
	return nil
}

// useProcessGroup makes the end of a command's context send SIGTERM to the command and its descendants. The result
// sends them SIGKILL.
func useProcessGroup(cmd *exec.Cmd) (kill func()) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	return func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) } // fails if all have exited
}
