//go:build !unix

package plugin

import (
	"os"
	"os/exec"
)

// isolate has nothing to do here: a plugin ends by itself when its stream does.
func isolate(*exec.Cmd) {}

func killAll(process *os.Process) error { return process.Kill() }
