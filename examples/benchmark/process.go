package main

import (
	"errors"
	"fmt"
	"os"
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

// resident returns the memory of a server's processes, in bytes.
func (s *server) resident() (sum float64, err error) {
	for _, pid := range s.processes() {
		kibibytes, err := strconv.ParseFloat(strings.TrimSuffix(field("/proc/"+pid+"/status", "VmRSS"), " kB"), 64)
		if err != nil {
			return 0, fmt.Errorf("memory of process %s: %w", pid, err)
		}
		sum += kibibytes * 1024
	}
	return sum, nil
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
