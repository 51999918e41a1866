//go:build unix && !linux

package supervisor

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

const sharedClock = unix.CLOCK_MONOTONIC

func executable() (string, error) { return os.Executable() }

// adoptOrphans does nothing: on this system init adopts them.
func adoptOrphans() {}

func commandAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{} }

// processTable returns all processes that ps lists, except ps itself.
func processTable() (table []process) {
	ps := exec.Command("/bin/ps", "-A", "-o", "pid=", "-o", "ppid=", "-o", "pgid=", "-o", "stat=")
	out, _ := ps.Output() // fails with the whole output if supervisor.reap has collected ps
	for line := range strings.Lines(string(out)) {
		p, state := process{}, ""
		if _, err := fmt.Sscan(line, &p.pid, &p.parent, &p.group, &state); err == nil && p.pid != ps.Process.Pid {
			p.zombie = state[0] == 'Z'
			table = append(table, p)
		}
	}
	return table
}
