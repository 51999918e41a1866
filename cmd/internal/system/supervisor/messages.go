//go:build unix

package supervisor

import (
	"fmt"
	"math"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// assignment is the first message to a supervisor. Orders follow it.
type assignment struct {
	Command       []string
	Grace, Notice time.Duration
	AtTerminal    bool // the command stays in the process group of this program, so that it can use the terminal
	Deadline      instant
}

// order renews the deadline of a job, and may ask the supervisor to end the job.
type order struct {
	Deadline instant
	Stop     bool
}

// report is the only message from a supervisor. It comes when no process of the job is left.
type report struct {
	Result
	StartError string // why the command could not be started
}

// instant is a reading of a clock that all processes share. A deadline is no duration, because it must not move if a process
// is paused while the message is on its way.
type instant = time.Duration

// never is the deadline of a job that has none.
const never instant = math.MaxInt64

func now() instant {
	var t unix.Timespec
	if err := unix.ClockGettime(sharedClock, &t); err != nil {
		panic(fmt.Sprintf("read the clock: %v", err))
	}
	return instant(t.Nano())
}

// describe returns the exit status that a shell would show, and the same in words.
func describe(status syscall.WaitStatus) (int, string) {
	if status.Signaled() {
		return 128 + int(status.Signal()), fmt.Sprintf("signal: %v", status.Signal())
	}
	return status.ExitStatus(), fmt.Sprintf("exit status %d", status.ExitStatus())
}
