//go:build unix && !linux

package children

import (
	"os/exec"
	"syscall"
)

func start(cmd *exec.Cmd) (Group, error) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	err := cmd.Start()
	if err != nil {
		return Group{}, err
	}
	return Group{end: shellGuard(cmd.Process.Pid)}, nil
}
