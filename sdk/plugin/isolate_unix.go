//go:build unix && !linux

package plugin

import (
	"os"
	"os/exec"
	"syscall"
)

// isolate gives the process a group of its own, so that the signals of a terminal do not reach it. A plugin ends by itself
// when its stream does.
func isolate(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }

func killAll(process *os.Process) error { return syscall.Kill(-process.Pid, syscall.SIGKILL) }
