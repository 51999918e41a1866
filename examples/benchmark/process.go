package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// processes returns the ids of a server's process and of its children. Grove's plugins are such children, and their
// memory and processor time count as Grove's.
func (s *server) processes() []string {
	pids := []string{strconv.Itoa(s.process.Process.Pid)}
	all, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	for _, folder := range all {
		if field(folder+"/status", "PPid") == pids[0] {
			pids = append(pids, filepath.Base(folder))
		}
	}
	return pids
}

// resident returns the memory of a server's processes, in bytes. Processes that run the same program share the pages of
// its file, so only the one that maps most of them counts for these.
func (s *server) resident() (sum float64, err error) {
	mapped := make(map[string]float64) // by program
	for _, pid := range s.processes() {
		all, allErr := statusBytes(pid, "VmRSS")
		files, filesErr := statusBytes(pid, "RssFile")
		program, programErr := os.Readlink("/proc/" + pid + "/exe")
		if err := errors.Join(allErr, filesErr, programErr); err != nil {
			return 0, fmt.Errorf("memory of process %s: %w", pid, err)
		}
		sum += all - min(files, mapped[program])
		mapped[program] = max(files, mapped[program])
	}
	return sum, nil
}

// runForPeak runs a command, and returns the peak of its resident memory in bytes. It polls /proc, because the maxrss of
// a child is at least the peak of the program that has started it.
func runForPeak(command *exec.Cmd) (peak float64, err error) {
	if err := command.Start(); err != nil {
		return 0, err
	}
	pid, ended := strconv.Itoa(command.Process.Pid), make(chan error)
	go func() { ended <- command.Wait() }()
	for {
		if now, err := statusBytes(pid, "VmHWM"); err == nil { // a process that has ended has no memory
			peak = now
		}
		select {
		case err := <-ended:
			return peak, err
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// statusBytes returns a size from the status of a process.
func statusBytes(pid, name string) (float64, error) {
	kibibytes, err := strconv.ParseFloat(strings.TrimSuffix(field("/proc/"+pid+"/status", name), " kB"), 64)
	return kibibytes * 1024, err
}

// spent returns the processor time that these processes have used.
func spent(pids []string) (sum time.Duration, err error) {
	const tick = 10 * time.Millisecond // the unit of /proc/PID/stat
	for _, pid := range pids {
		stat, err := os.ReadFile("/proc/" + pid + "/stat")
		if err != nil {
			return 0, err
		}
		_, rest, _ := strings.Cut(string(stat), ") ") // behind the name, which may hold anything
		fields := strings.Fields(rest)
		if len(fields) < 13 {
			return 0, fmt.Errorf("/proc stat: %q", stat)
		}
		user, userErr := strconv.Atoi(fields[11])
		system, systemErr := strconv.Atoi(fields[12])
		if err := errors.Join(userErr, systemErr); err != nil {
			return 0, err
		}
		sum += time.Duration(user+system) * tick
	}
	return sum, nil
}
