package recipes

import (
	"os/exec"
	"time"
)

// endWithChildren changes nothing: on Windows a command that has lost its lock is ended at once, and its children are not.
func endWithChildren(run *exec.Cmd, _ time.Duration) (finish func()) {
	run.SysProcAttr = childAttributes()
	return func() {}
}

func exitStatus(exit *exec.ExitError) int { return exit.ExitCode() }
