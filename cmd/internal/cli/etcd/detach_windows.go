package etcd

import (
	"os/exec"
	"syscall"
)

// detach lets a process outlast the console.
func detach(process *exec.Cmd) {
	const detachedProcess = 0x8
	process.SysProcAttr = &syscall.SysProcAttr{CreationFlags: detachedProcess | syscall.CREATE_NEW_PROCESS_GROUP}
}
