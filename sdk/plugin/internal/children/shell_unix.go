//go:build unix

package children

import (
	"os/exec"
	"syscall"
)

// shellGuard adds a shell to a process group, which kills the group when this process dies. As a member, it also keeps
// the group's number from being reused. kill kills the group, even if the shell could not start.
func shellGuard(group int) (kill func()) {
	shell := exec.Command("/bin/sh", "-c", `trap '' HUP INT TERM; read line; kill -s KILL 0`)
	shell.Env = []string{}
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: group}
	_, err := shell.StdinPipe() // Wait closes it
	if err == nil {
		err = shell.Start()
	}
	return func() {
		_ = syscall.Kill(-group, syscall.SIGKILL) // the group may be empty
		if err == nil {
			_ = shell.Wait() // it reports the kill
		}
	}
}
