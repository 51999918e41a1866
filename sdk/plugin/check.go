package plugin

import (
	"context"
	"os/exec"
)

// CheckFile returns an error unless the program exists, can be executed, and has the configured checksum.
func (c *Client) CheckFile() error {
	path, err := exec.LookPath(c.command.Path)
	if err != nil {
		return err
	}
	return checkPin(path, c.command.SHA256)
}

// CheckSettings starts the program, gives it its settings and stops it again. The frontend does not serve, so another
// process of it may run meanwhile. The error says why the program did not start, or why it refused the settings.
func (c *Client) CheckSettings(ctx context.Context) error {
	running, err := launch(ctx, c.command, c.log)
	if err != nil {
		return err
	}
	defer running.stop()
	return c.configure(ctx, running.rpc, c.settings.get())
}
