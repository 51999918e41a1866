package supervisor

import (
	"io"
	"time"
)

// renewInterval is how often Job.Run calls Job.Remaining.
const renewInterval = 100 * time.Millisecond

// Job is a command and all processes that it starts.
type Job struct {
	Command        []string  // the program and its arguments
	Env            []string  // variables that the command gets besides those of this program
	Stdin          io.Reader // if nil, the job also stays away from the terminal
	Stdout, Stderr io.Writer

	// Grace is the time from SIGTERM to SIGKILL, unless the deadline comes first.
	Grace time.Duration
	// Remaining returns the time until the deadline, at which the job gets SIGKILL. If it is nil, the job has no deadline.
	Remaining func() time.Duration
	// Notice is how long before the deadline the job gets SIGTERM.
	Notice time.Duration
}

// Cause tells why a job has ended.
type Cause int

// The causes.
const (
	Exited  Cause = iota // the command exited by itself
	Stopped              // the context ended, or the supervisor got a signal
	Expired              // the deadline came near
)

// Result tells how a job has ended.
type Result struct {
	Cause     Cause
	Status    int    // exit status of the command, or 128 plus the number of the signal that ended it
	Text      string // the same in words
	Leftovers int    // processes that still ran when the command had exited by itself
}
