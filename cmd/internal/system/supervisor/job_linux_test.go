package supervisor

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// stubborn starts a daemon that ignores SIGTERM and has left its parent and its session, and prints the daemon's pid.
const stubborn = `(trap '' TERM; setsid sleep 600 & echo $!); `

// story is a job that runs beside the test.
type story struct {
	*testing.T
	out    *bufio.Reader
	stop   context.CancelFunc
	result chan Result
}

func begin(t *testing.T, job Job, script string) *story {
	out, in, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { out.Close() })
	ctx, stop := context.WithCancel(t.Context())
	s := &story{T: t, out: bufio.NewReader(out), stop: stop, result: make(chan Result, 1)}
	job.Command, job.Stdout = []string{"sh", "-c", script}, in
	go func() {
		result, err := job.Run(ctx)
		if err != nil {
			t.Error(err)
		}
		in.Close()
		s.result <- result
	}()
	return s
}

// number reads the next number that the job prints.
func (s *story) number() (n int) {
	s.Helper()
	if _, err := fmt.Fscanln(s.out, &n); err != nil {
		s.Fatal(err)
	}
	return n
}

// ends waits for the result, and checks that the processes are gone by then.
func (s *story) ends(cause Cause, status int, pids ...int) Result {
	s.Helper()
	result := <-s.result
	if result.Cause != cause || result.Status != status {
		s.Errorf("got %+v, want cause %d and status %d", result, cause, status)
	}
	for _, pid := range pids {
		if syscall.Kill(pid, 0) == nil {
			s.Errorf("process %d has outlived the job", pid)
		}
	}
	return result
}

func TestDaemonEndsWithTheCommand(t *testing.T) {
	s := begin(t, Job{}, stubborn+"exit 3")
	if result := s.ends(Exited, 3, s.number()); result.Leftovers != 1 {
		t.Errorf("%d leftovers, want 1", result.Leftovers)
	}
}

// A stopped child in another session gets the chance to handle SIGTERM.
func TestEveryProcessGetsSIGTERM(t *testing.T) {
	s := begin(t, Job{Grace: time.Hour}, `setsid sh -c 'trap "echo 7; exit" TERM; kill -STOP $$; sleep 600' &
		until grep -q '^State:.*stopped' /proc/$!/status; do sleep 0.01; done; echo $!; wait`)
	child := s.number()
	s.stop()
	s.ends(Stopped, 128+15, child)
	if s.number() != 7 {
		t.Error("the child did not handle SIGTERM")
	}
}

// The deadline ends a job whose grace would last longer, even if the job has stopped the supervisor.
func TestDeadlineCutsTheGraceShort(t *testing.T) {
	var remaining atomic.Int64
	remaining.Store(int64(time.Hour))
	job := Job{Grace: time.Hour, Remaining: func() time.Duration { return time.Duration(remaining.Load()) }}
	s := begin(t, job, `trap '' TERM; kill -STOP $PPID; `+stubborn+"sleep 600")
	daemon := s.number()
	remaining.Store(0)
	s.ends(Expired, 128+9, daemon)
}

func TestSIGTERMComesAheadOfTheDeadline(t *testing.T) {
	var remaining atomic.Int64
	remaining.Store(int64(3 * time.Hour))
	job := Job{Grace: time.Hour, Notice: 2 * time.Hour, Remaining: func() time.Duration { return time.Duration(remaining.Load()) }}
	s := begin(t, job, `echo $$; exec sleep 600`)
	command := s.number()
	remaining.Store(int64(time.Hour))
	s.ends(Expired, 128+15, command)
}

func TestJobDoesNotStartAfterItsDeadline(t *testing.T) {
	s := begin(t, Job{Remaining: func() time.Duration { return 0 }}, "echo started")
	s.ends(Expired, 1)
}

// This program adopts the processes of a killed supervisor and ends them, but not those of another job.
func TestKilledSupervisor(t *testing.T) {
	other := begin(t, Job{Grace: time.Hour}, `echo $$; exec sleep 600`)
	bystander := other.number()
	s := begin(t, Job{}, stubborn+"kill -KILL $PPID; sleep 600")
	s.ends(Stopped, 128+9, s.number())
	if err := syscall.Kill(bystander, 0); err != nil {
		t.Errorf("the other job: %v", err)
	}
	other.stop()
	other.ends(Stopped, 128+15, bystander)
}
