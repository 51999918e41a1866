//go:build !unix && !windows

package children

import "os/exec"

func start(cmd *exec.Cmd) (Group, error) { return Group{end: func() {}}, cmd.Start() }
