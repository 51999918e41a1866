package conform

import (
	"errors"
	"os"
	"os/exec"
)

// errNoPause is why a check fails that stops a process for a while.
var errNoPause = errors.New("a process cannot be stopped and continued on Windows: run this check on another system")

func signalStop(int) error { return errNoPause }
func signalGo(int) error   { return errNoPause }

func kill(pid int) error {
	process, err := os.FindProcess(pid)
	if err != nil {
		return err
	}
	return process.Kill()
}

// alive reports whether there is such a process: FindProcess opens it.
func alive(pid int) bool {
	process, err := os.FindProcess(pid)
	if err != nil {
		return false
	}
	_ = process.Release()
	return true
}

func runAndEndChildren(cmd *exec.Cmd) ([]byte, error) { return cmd.CombinedOutput() }
