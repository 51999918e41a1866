//go:build unix

package supervisor

import (
	"os"
	"slices"
	"syscall"
	"time"
)

// pollInterval is how often tree.end looks for processes. No system call waits for the children of another process.
const pollInterval = 10 * time.Millisecond

// process is an entry in the system's table of processes.
type process struct {
	pid, parent, group int
	zombie             bool
}

// tree finds and signals the descendants of this process.
type tree struct {
	command   *os.Process        // if not nil, it gets the signals even if the table of processes cannot be read
	group     int                // if not 0, a process group that belongs to the tree as a whole
	spare     func(process) bool // if not nil, it selects processes that do not belong to the tree, with their descendants
	childless <-chan struct{}    // if not nil, it is closed when this process has no child left

	known map[int]bool // what list has found last; a process stays in the tree when init adopts it
}

// end sends SIGTERM to all processes, and SIGKILL from killTime on, until none is left. It returns how many got SIGTERM.
func (t *tree) end(killTime func() instant) int {
	running := t.signal(syscall.SIGTERM, syscall.SIGCONT) // a stopped process cannot handle SIGTERM
	for !t.empty() {
		if now() >= killTime() {
			t.signal(syscall.SIGKILL)
		}
		t.pause()
	}
	return running
}

// hasChildren reports whether this process is known to have a child. Unlike list, it cannot miss a process that forks.
func (t *tree) hasChildren() bool {
	select {
	case <-t.childless:
		return false
	default:
		return t.childless != nil
	}
}

func (t *tree) empty() bool { return !t.hasChildren() && countRunning(t.list()) == 0 }

// pause waits for pollInterval, or until the last child has exited.
func (t *tree) pause() {
	var last <-chan struct{}
	if t.hasChildren() {
		last = t.childless
	}
	select {
	case <-last:
	case <-time.After(pollInterval):
	}
}

// signal sends signals to all processes, and returns how many of them ran. Parents come first, so that a script does not go
// on to its next line. A process that has exited meanwhile, or that belongs to another user, does not get them.
func (t *tree) signal(signals ...syscall.Signal) int {
	all := t.list()
	for _, signal := range signals {
		if t.group != 0 && syscall.Kill(-t.group, signal) == syscall.ESRCH {
			t.group = 0 // another process may get the number
		}
		if t.group == 0 && t.command != nil && len(all) == 0 && t.hasChildren() {
			_ = t.command.Signal(signal)
		}
		for _, p := range all {
			if t.group == 0 || p.group != t.group {
				_ = syscall.Kill(p.pid, signal)
			}
		}
	}
	return countRunning(all)
}

// list returns the processes of the tree, each parent before its children.
func (t *tree) list() []process {
	table, self := processTable(), os.Getpid()
	children := map[int][]process{}
	var queue, found []process
	for _, p := range table {
		children[p.parent] = append(children[p.parent], p)
		if p.parent == self || p.parent == 1 && (t.known[p.pid] || t.group != 0 && p.group == t.group) {
			queue = append(queue, p)
		}
	}
	t.known = map[int]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		if p := queue[0]; !t.known[p.pid] && (t.spare == nil || !t.spare(p)) {
			t.known[p.pid] = true
			found, queue = append(found, p), append(queue, children[p.pid]...)
		}
	}
	return found
}

func countRunning(all []process) int {
	return len(slices.DeleteFunc(slices.Clone(all), func(p process) bool { return p.zombie }))
}
