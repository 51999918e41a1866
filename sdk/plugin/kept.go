package plugin

import (
	"fmt"
	"os"
)

// KeepProgram keeps the executable of the running process open, so that Serve can start it again although another file has
// taken its name. It does so only on Linux, and not for a script. Serve starts the kept executable if the configured file
// fails CheckFile, or after RejectProgram. ReleaseProgram closes the file.
func (c *Client) KeepProgram() {
	c.rejected.Store(nil)
	file, err := os.Open(fmt.Sprintf("/proc/%d/exe", c.Usage().PID))
	if err != nil {
		return
	}
	info, err := file.Stat()
	if started := c.started.Load(); err == nil && started != nil && os.SameFile(started.info, info) { // not a script's interpreter
		file = c.kept.Swap(file)
	}
	if file != nil {
		_ = file.Close()
	}
}

// RejectProgram makes Serve start the kept executable, until the configured file changes or KeepProgram is called again.
func (c *Client) RejectProgram() { c.rejected.Store(findProgram(c.command.Path)) }

// ReleaseProgram undoes KeepProgram.
func (c *Client) ReleaseProgram() {
	if file := c.kept.Swap(nil); file != nil {
		_ = file.Close()
	}
}

// nextCommand returns the command for the next start. It names the kept executable if the configured file cannot start, or
// is another file that was rejected.
func (c *Client) nextCommand() Command {
	command, file, rejected := c.command, c.kept.Load(), c.rejected.Load()
	if file != nil && (c.CheckFile() != nil || rejected.isAt(command.Path) && !rejected.isAt(keptPath(file))) {
		command.Path = keptPath(file)
	}
	return command
}

func keptPath(file *os.File) string { return fmt.Sprintf("/proc/self/fd/%d", file.Fd()) }
