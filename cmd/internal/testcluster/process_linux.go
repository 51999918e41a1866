package testcluster

import (
	"os/exec"
	"syscall"
)

// endWithParent lets the kernel kill a command when the thread that has started it ends.
func endWithParent(cmd *exec.Cmd) {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = new(syscall.SysProcAttr)
	}
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
}
