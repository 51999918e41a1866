package plugin

import (
	"fmt"
	"os"
)

// KeepProgram keeps the executable of the running process open, so that Serve can start it again although another file has
// taken its name. It does so only on Linux, and only for an executable with the configured checksum, which a script's
// interpreter lacks. ReleaseProgram closes the file.
func (c *Client) KeepProgram() {
	if c.command.SHA256 == nil || c.kept.Load() != nil {
		return
	}
	file, err := os.Open(fmt.Sprintf("/proc/%d/exe", c.Usage().PID))
	if err != nil {
		return
	}
	if checkPin(keptPath(file), c.command.SHA256) != nil || !c.kept.CompareAndSwap(nil, file) {
		_ = file.Close()
	}
}

// ReleaseProgram undoes KeepProgram.
func (c *Client) ReleaseProgram() {
	if file := c.kept.Swap(nil); file != nil {
		_ = file.Close()
	}
}

// nextCommand returns the command for the next start. It names the kept executable if the configured one cannot start.
func (c *Client) nextCommand() Command {
	command := c.command
	if file := c.kept.Load(); file != nil && c.CheckFile() != nil {
		command.Path = keptPath(file)
	}
	return command
}

func keptPath(file *os.File) string { return fmt.Sprintf("/proc/self/fd/%d", file.Fd()) }
