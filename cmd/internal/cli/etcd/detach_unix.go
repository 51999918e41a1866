//go:build unix

package etcd

import (
	"os"
	"os/exec"
	"strconv"
	"syscall"
)

// detach lets a process outlast the terminal. It keeps from it the pipes and locks that this one has inherited, because
// a script may wait until they are closed.
func detach(process *exec.Cmd) {
	process.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	open, _ := os.ReadDir("/dev/fd") // without that folder, the process inherits them
	for _, entry := range open {
		if fd, _ := strconv.Atoi(entry.Name()); fd > syscall.Stderr {
			syscall.CloseOnExec(fd)
		}
	}
}
