package children

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	markVariable = "GROVE_PLUGIN_RUN" // has a random value for each group
	endTimeout   = 2 * time.Second    // a killed process can hang in the kernel
	endInterval  = 5 * time.Millisecond
	noGroup      = -1
)

// EndMarked kills what remains of the group with a mark, and waits as End does. It ignores a text that is no mark.
func EndMarked(mark string) {
	var id string
	var since uint64
	_, err := fmt.Sscan(mark, &id, &since)
	if err == nil {
		newSearch(id, since, noGroup).endAll()
	}
}

// search finds the descendants of one process in /proc.
type search struct {
	variable string         // NAME=VALUE
	since    uint64         // when that process started; the search reads the environment of no older one
	group    int            // whose members the guard has killed
	killed   map[int]uint64 // start times by pid; a dying process loses its environment before it closes its files
}

func newSearch(id string, since uint64, group int) *search {
	return &search{variable: markVariable + "=" + id, since: since, group: group, killed: make(map[int]uint64)}
}

// endAll kills the descendants, until two passes in a row have found none. One pass can miss a process that forks and exits,
// or that is in the middle of an exec.
func (s *search) endAll() {
	for deadline, empty := time.Now().Add(endTimeout), 0; time.Now().Before(deadline); <-time.After(endInterval) {
		empty++
		if s.pass() {
			empty = 0
		}
		if empty == 2 {
			return
		}
	}
}

// pass kills each marked process, and reports whether a descendant was still running.
func (s *search) pass() (running bool) {
	entries, _ := os.ReadDir("/proc") // without it, only the guard kills
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil || pid == s.group || pid == os.Getpid() {
			continue
		}
		p, ok := readProcess(pid)
		if !ok || p.started < s.since {
			continue
		}
		if s.killIfMarked(pid) {
			s.killed[pid] = p.started
		}
		if started, killed := s.killed[pid]; p.group != s.group && (!killed || started != p.started) {
			continue
		}
		running = running || !p.exited
		if p.exited && p.parent == os.Getpid() { // the first process of a container adopts the orphans
			_, _ = syscall.Wait4(pid, nil, syscall.WNOHANG, nil)
		}
	}
	return running
}

// killIfMarked kills a process if it has the mark, and reports whether it did.
func (s *search) killIfMarked(pid int) bool {
	handle, err := os.FindProcess(pid) // first, so that the kill cannot reach a later process with this number
	if err != nil {
		return false
	}
	defer handle.Release()
	environment, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid)) // fails for the process of another user
	return slices.Contains(strings.Split(string(environment), "\x00"), s.variable) && handle.Kill() == nil
}

// process has some fields of /proc/PID/stat.
type process struct {
	parent, group int
	started       uint64 // in clock ticks since the boot
	exited        bool   // with all its threads
}

func readProcess(pid int) (p process, ok bool) {
	const state, parent, group, threads, started = 0, 1, 2, 17, 19 // positions behind the name
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	if err != nil || len(fields) <= started {
		return p, false
	}
	p.exited = fields[state] == "Z" && fields[threads] == "1"
	_, err = fmt.Sscan(fields[parent]+" "+fields[group]+" "+fields[started], &p.parent, &p.group, &p.started)
	return p, err == nil
}
