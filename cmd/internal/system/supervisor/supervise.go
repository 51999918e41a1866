//go:build unix

package supervisor

import (
	"encoding/gob"
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"
)

// processName is the first argument of a supervisor. The descriptors of its two pipes follow.
const processName = "grove-supervisor"

// settleTime is how long the other processes of a job have to exit by themselves after the command, as tee does when its
// input ends.
const settleTime = 200 * time.Millisecond

// init turns the process into a supervisor if Job.Run has started it. So every program that imports this package can run
// jobs, and a supervisor skips the rest of the program's initialization. During init the goroutine stays on the main thread,
// which matters because Linux signals the command when the thread that started it exits.
func init() {
	if len(os.Args) == 3 && os.Args[0] == processName {
		syscall.Exit(supervise(gob.NewDecoder(inherited(os.Args[1])), inherited(os.Args[2])))
	}
}

// inherited opens a pipe by its descriptor, and keeps the command from inheriting it.
func inherited(descriptor string) *os.File {
	fd, _ := strconv.Atoi(descriptor) // Job.Run has written the number
	syscall.CloseOnExec(fd)
	return os.NewFile(uintptr(fd), "pipe")
}

// supervisor runs one job, in a process of its own. Its goroutines end with that process.
type supervisor struct {
	assignment
	deadline  atomic.Int64            // the instant in the latest order
	stop      chan os.Signal          // receives a signal when the job has to end
	exited    chan syscall.WaitStatus // receives the status of the command
	childless chan struct{}           // closed when this process has no child left
}

// supervise is the main function of a supervisor, and returns its exit status.
func supervise(orders *gob.Decoder, reports *os.File) int {
	s := &supervisor{stop: make(chan os.Signal, 1), exited: make(chan syscall.WaitStatus, 1), childless: make(chan struct{})}
	signal.Notify(s.stop, StopSignals()...)
	if orders.Decode(&s.assignment) != nil {
		return 1
	}
	s.deadline.Store(int64(s.Deadline))
	go s.obey(orders)
	if gob.NewEncoder(reports).Encode(s.run()) != nil {
		return 1
	}
	return 0
}

// obey follows the orders. When their pipe closes, the program that sent them is gone, and the job has to end.
func (s *supervisor) obey(orders *gob.Decoder) {
	for open := true; open; {
		var o order
		if open = orders.Decode(&o) == nil; open {
			s.deadline.Store(int64(o.Deadline))
		}
		if o.Stop || !open {
			select {
			case s.stop <- syscall.SIGTERM:
			default:
			}
		}
	}
}

// run starts the command, waits until the job has to end, and ends it.
func (s *supervisor) run() (r report) {
	if s.untilNotice() <= 0 {
		return report{Result: Result{Cause: Expired, Status: 1, Text: "not started"}}
	}
	job, err := s.start()
	if err != nil {
		return report{StartError: err.Error()}
	}
	if r.Cause = s.await(); r.Cause == Exited {
		select {
		case <-s.childless:
		case <-time.After(min(settleTime, s.Grace, s.untilNotice())):
		}
	}
	graceEnd := now() + s.Grace
	running := job.end(func() instant { return min(graceEnd, instant(s.deadline.Load())) })
	if r.Cause == Exited {
		r.Leftovers = running
	}
	r.Status, r.Text = describe(<-s.exited)
	return r
}

// start starts the command, and returns the processes of the job.
func (s *supervisor) start() (*tree, error) {
	adoptOrphans()
	cmd := exec.Command(s.Command[0], s.Command[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.SysProcAttr = commandAttributes()
	cmd.SysProcAttr.Setpgid = !s.AtTerminal
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	job := &tree{command: cmd.Process, childless: s.childless}
	if s.AtTerminal {
		_ = syscall.Setpgid(0, 0) // fails only for the leader of a session
	} else {
		job.group = cmd.Process.Pid
	}
	go s.reap(cmd.Process.Pid)
	return job, nil
}

// reap collects the command and the adopted orphans as they exit.
func (s *supervisor) reap(command int) {
	defer close(s.childless)
	for {
		var status syscall.WaitStatus
		switch pid, err := syscall.Wait4(-1, &status, 0, nil); {
		case errors.Is(err, syscall.ECHILD):
			return
		case pid == command:
			s.exited <- status
			command = 0 // an orphan may get the same number later
		}
	}
}

// await waits until the job has to end, and returns the cause.
func (s *supervisor) await() Cause {
	for s.untilNotice() > 0 {
		select {
		case status := <-s.exited:
			s.exited <- status // for run
			return Exited
		case <-s.stop:
			return Stopped
		case <-time.After(min(s.untilNotice(), renewInterval)): // timers stand still while the machine sleeps
		}
	}
	return Expired
}

// untilNotice returns the time until the job gets SIGTERM because of its deadline.
func (s *supervisor) untilNotice() time.Duration {
	return instant(s.deadline.Load()) - now() - s.Notice
}
