package recipes

import (
	"os/exec"
	"time"
)

// configureTermination keeps the default: Windows kills a child that has lost its lock at once, but not its descendants.
func configureTermination(run *exec.Cmd, _ time.Duration) (finish func()) {
	run.SysProcAttr = childAttributes()
	return func() {}
}

func childExitStatus(exit *exec.ExitError) int { return exit.ExitCode() }
