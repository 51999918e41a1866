package testcluster

import (
	"fmt"
	"os"
	"strconv"
	"strings"
)

// Frontends returns the IDs of the processes that the server has started: those of NATS and of plugins. It needs Linux.
func (s *Server) Frontends() (pids []int, err error) {
	tasks := fmt.Sprintf("/proc/%d/task/", s.Pid())
	threads, err := os.ReadDir(tasks)
	if err != nil {
		return nil, err
	}
	for _, thread := range threads {
		children, _ := os.ReadFile(tasks + thread.Name() + "/children") // a thread that has ended has none
		for child := range strings.FieldsSeq(string(children)) {
			pid, err := strconv.Atoi(child)
			if err != nil {
				return nil, err
			}
			pids = append(pids, pid)
		}
	}
	return pids, nil
}

// KillFrontends kills the processes that the server has started.
func (s *Server) KillFrontends() error {
	pids, err := s.Frontends()
	for _, pid := range pids {
		if process, err := os.FindProcess(pid); err == nil {
			_ = process.Kill() // it may have ended meanwhile
		}
	}
	return err
}

// Memory returns the resident bytes of a process, without mapped files, which the kernel can take back. It returns 0 if
// the process has ended, and on other systems than Linux.
func Memory(pid int) int64 {
	var size, resident, files int64
	pages, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if _, err := fmt.Sscan(string(pages), &size, &resident, &files); err != nil {
		return 0
	}
	return (resident - files) * int64(os.Getpagesize())
}
