package testcluster

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"time"
)

// Process is one run of a server. A test that chooses the folder and the addresses itself uses it without a Cluster.
type Process struct {
	*os.Process
	ended chan struct{}
	err   error // of its exit; set before ended is closed
}

// StartProcess starts a command. On Linux, the kernel kills it if this process ends first.
func StartProcess(cmd *exec.Cmd) (*Process, error) {
	endWithParent(cmd)
	p, started := &Process{ended: make(chan struct{})}, make(chan error)
	go func() { // ends with the process
		runtime.LockOSThread() // the kernel takes this thread for the parent, so no other goroutine may end it
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		p.Process = cmd.Process
		started <- err
		if err == nil {
			p.err = cmd.Wait()
			close(p.ended)
		}
	}()
	if err := <-started; err != nil {
		return nil, err
	}
	return p, nil
}

// Running reports whether the process has not exited.
func (p *Process) Running() bool {
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// Wait waits until the process has exited, and returns the error of its exit status.
func (p *Process) Wait() error {
	select {
	case <-p.ended:
		return p.err
	case <-time.After(Timeout):
		return fmt.Errorf("the process has not exited within %v", Timeout)
	}
}

// Kill ends the process as a crash would, and waits until it is gone.
func (p *Process) Kill() {
	_ = p.Process.Kill() // it may have ended
	_ = p.Wait()         // says that it was killed
}
