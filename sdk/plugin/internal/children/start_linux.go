package children

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

func start(cmd *exec.Cmd) (Group, error) {
	id := rand.Text()
	cmd.Env = append(cmd.Environ(), markVariable+"="+id)
	// Pdeathsig covers the time before the guard exists. The kernel sends it when the starting thread ends, so a goroutine
	// keeps that thread.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	started, ended := make(chan error), make(chan struct{})
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		started <- err
		if err == nil {
			<-ended
		}
	}()
	err := <-started
	if err != nil {
		return Group{}, err
	}
	pid := cmd.Process.Pid
	kill, err := kernelGuard(pid)
	if err != nil {
		kill = shellGuard(pid)
	}
	leader, _ := readProcess(pid) // without /proc the search finds nothing either
	return Group{mark: fmt.Sprint(id, " ", leader.started), end: func() {
		kill()
		newSearch(id, leader.started, pid).endAll()
		close(ended)
	}}, nil
}

// kernelGuard makes the kernel kill a process group when this process dies or calls kill.
//
// When one end of a pipe closes, the kernel signals the owner of the other end: see O_ASYNC and F_SETSIG in fcntl(2). The
// group owns both ends, because a dying process may close either one first. The kernel refers to the group itself, so the
// signal never reaches a later group with the same number.
func kernelGuard(group int) (kill func(), err error) {
	var ends [2]int
	err = unix.Pipe2(ends[:], unix.O_CLOEXEC)
	if err != nil {
		return nil, err
	}
	kill = func() { _, _ = unix.Close(ends[0]), unix.Close(ends[1]) }
	set := func(command, value int) error {
		_, first := unix.FcntlInt(uintptr(ends[0]), command, value)
		_, second := unix.FcntlInt(uintptr(ends[1]), command, value)
		return errors.Join(first, second)
	}
	err = errors.Join(set(unix.F_SETSIG, int(unix.SIGKILL)), set(unix.F_SETOWN, -group), set(unix.F_SETFL, unix.O_ASYNC))
	if err != nil {
		_ = set(unix.F_SETOWN, 0) // so that closing sends no signal
		kill()
		return nil, err
	}
	return kill, nil
}
