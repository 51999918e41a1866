//go:build unix

package datakey

import (
	"os"
	"os/exec"
	"syscall"
)

// killChildrenToo makes the end of a command's context end its children as well.
func killChildrenToo(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // without a terminal, a prompt fails at once and does not hang
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}

// copyAccess gives f the owner, the group and the mode of another file.
func copyAccess(f *os.File, from os.FileInfo) error {
	stat := from.Sys().(*syscall.Stat_t)
	if err := f.Chown(int(stat.Uid), int(stat.Gid)); err != nil {
		return err
	}
	return f.Chmod(from.Mode().Perm())
}
