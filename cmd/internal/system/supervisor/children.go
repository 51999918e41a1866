//go:build unix

package supervisor

import (
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// child is a supervisor as this program sees it.
type child struct {
	cmd            *exec.Cmd
	orders, report *os.File
	atTerminal     bool
}

func (c *child) close() {
	c.orders.Close()
	c.report.Close()
}

// children starts supervisors, and tells them from the orphans of a supervisor that was killed.
type children struct {
	// mu guards spared. It also keeps a second supervisor from inheriting the pipes of one that is being started.
	mu     sync.Mutex
	spared map[int]bool // the running supervisors, and the children that this process had before the first of them
}

// supervisors exists once, because a process has one set of children.
var supervisors children

// start starts a supervisor, which then waits for its assignment.
func (c *children) start(j *Job) (*child, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.spared == nil {
		c.spared = map[int]bool{}
		for _, p := range (&tree{}).list() { // as after "tee log & exec grove" in a shell
			c.spared[p.pid] = true
		}
		adoptOrphans()
	}
	program, err := executable()
	if err != nil {
		return nil, err
	}
	s := &child{atTerminal: j.Stdin != nil && hasTerminal()}
	orders, ordersOut, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer orders.Close()
	reportIn, report, err := os.Pipe()
	if err != nil {
		ordersOut.Close()
		return nil, err
	}
	defer report.Close()
	s.orders, s.report = ordersOut, reportIn
	s.cmd = &exec.Cmd{
		Path: program, Args: []string{processName, inherit(orders), inherit(report)}, Env: append(os.Environ(), j.Env...),
		Stdin: j.Stdin, Stdout: j.Stdout, Stderr: j.Stderr, WaitDelay: time.Second,
		SysProcAttr: &syscall.SysProcAttr{Setpgid: !s.atTerminal},
	}
	if err := s.cmd.Start(); err != nil {
		s.close()
		return nil, err
	}
	c.spared[s.cmd.Process.Pid] = true
	return s, nil
}

// inherit lets the next child inherit a file, and returns its descriptor. exec.Cmd.ExtraFiles would replace the descriptors
// from 3 on, which the user may have opened for the command.
func inherit(f *os.File) string {
	_, _ = unix.FcntlInt(f.Fd(), unix.F_SETFD, 0) // fails only for a closed file
	return fmt.Sprint(f.Fd())
}

// wait waits until a supervisor has exited.
func (c *children) wait(s *child) {
	_ = s.cmd.Wait() // ProcessState has the result
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.spared, s.cmd.Process.Pid)
}

// orphans returns the processes that this program has adopted from killed supervisors.
func (c *children) orphans() *tree {
	return &tree{spare: func(p process) bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		if !c.spared[p.pid] && p.zombie {
			_, _ = syscall.Wait4(p.pid, nil, syscall.WNOHANG, nil) // fails if another process is the parent
		}
		return c.spared[p.pid]
	}}
}
