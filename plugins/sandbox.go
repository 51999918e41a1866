package plugins

import (
	"fmt"
	"os/exec"

	"github.com/grove-coordination/grove/plugins/confine"
	"github.com/grove-coordination/grove/sdk/plugin"
)

// checkSystem returns why this system cannot confine a process. Tests replace it.
var checkSystem = confine.Check

// sandbox returns what confines the plugin's processes, or nil if the plugin has no limits.
func (s Spec) sandbox() plugin.Sandbox {
	if s.Limits == nil {
		return nil
	}
	return func(cmd *exec.Cmd, tempDir string, start func() error) (func() error, error) {
		if err := checkSystem(); err != nil && s.NeedsSandbox {
			return nil, fmt.Errorf("this member requires logins, and cannot confine the frontend: %w; "+
				"if the frontend may read the member's data and keys, add 'trusted: true' to its entry", err)
		}
		sandbox, err := confine.Start(cmd, tempDir, s.Limits(), start)
		if err != nil {
			return nil, err
		}
		return func() error { return sandbox.Outdated(s.Limits()) }, nil
	}
}

// unconfined returns why the plugin runs without the sandbox that it should have, or "".
func (s Spec) unconfined() string {
	if s.Limits == nil || s.NeedsSandbox {
		return ""
	}
	if err := checkSystem(); err != nil {
		return err.Error()
	}
	return ""
}
