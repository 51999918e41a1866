package plugin

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/grove-coordination/grove/sdk/plugin/internal/children"
)

// A Sandbox restricts a plugin's process. It adapts cmd, and calls start unless it returns an error. tempDir is the
// process's own directory. Later, outdated returns why the process must start again with other restrictions, or nil.
type Sandbox func(cmd *exec.Cmd, tempDir string, start func() error) (outdated func() error, err error)

// sandboxInterval is the time between two checks whether a sandbox is outdated.
const sandboxInterval = time.Second

var errOutdated = errors.New("the member restarts the frontend with a new sandbox")

// startGroup starts the process, in its sandbox if it has any. The caller holds p.mu.
func (p *process) startGroup() (group *children.Group, err error) {
	if p.sandbox == nil {
		return children.Start(p.cmd)
	}
	p.outdated, err = p.sandbox(p.cmd, p.dir.path, func() (err error) {
		group, err = children.Start(p.cmd)
		return err
	})
	if err != nil && group != nil {
		group.End()
		_ = p.cmd.Wait() // err has the cause
	}
	return group, err
}

// watchSandbox calls end when the sandbox of the started process is outdated. It returns then, or when ctx ends.
func (p *process) watchSandbox(ctx context.Context, end context.CancelCauseFunc) {
	tick := time.NewTicker(sandboxInterval)
	defer tick.Stop()
	for p.outdated != nil {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		if err := p.outdated(); err != nil {
			end(fmt.Errorf("%w, because %w", errOutdated, err))
			return
		}
	}
}

// withSandboxRemedy adds what helps to the error of a process that its sandbox may have stopped.
func (c *Client) withSandboxRemedy(err error) error {
	if err == nil || c.command.Sandbox == nil || errors.Is(err, errNoStart) ||
		!strings.Contains(strings.ToLower(err.Error()), "permission denied") {
		return err
	}
	return fmt.Errorf("%w; a frontend cannot use the member's files and open ports, or create files beside the member's files: "+
		"see 'grove manual frontends'", err)
}
