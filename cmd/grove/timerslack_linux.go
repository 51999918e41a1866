package main

import (
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	defaultSlack = 50 * time.Microsecond // of Linux
	serverSlack  = 500 * time.Microsecond

	// fewProcessors is the number up to which the server relaxes its timers. With more, the runtime's threads find an idle
	// processor, and it matters more that they share out new work soon.
	fewProcessors = 4

	slackIsSet = "_GROVE_TIMER_SLACK" // in the environment between the two starts
)

// relaxTimers lets the kernel end the sleeps of this process up to serverSlack late, unless the operator has chosen a timer
// slack. See "Why does the server change its timer slack?" in manual/design.md.
//
// A thread inherits its slack, and the runtime starts threads before main. So the process executes its program again, with
// the same pid. If that fails, it continues as it is.
func relaxTimers() {
	if os.Getenv(slackIsSet) != "" {
		os.Unsetenv(slackIsSet)
		return
	}
	slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err != nil || time.Duration(slack) != defaultSlack || runtime.GOMAXPROCS(0) > fewProcessors {
		return
	}
	program, err := os.Executable()
	if err != nil || unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(serverSlack), 0, 0, 0) != nil {
		return
	}
	_ = syscall.Exec(program, os.Args, append(os.Environ(), slackIsSet+"=1"))
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(defaultSlack), 0, 0, 0)
}

// Only init is sure to run on the first thread of the process. An exec on another thread would lose the signal that the
// parent has asked for at its own death (PR_SET_PDEATHSIG).
func init() {
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		relaxTimers()
	}
}
