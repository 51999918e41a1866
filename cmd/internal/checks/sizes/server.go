package sizes

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/testcluster"
)

// serverTimeout bounds every wait for the server.
const serverTimeout = 5 * time.Minute

// server is a process of grove serve with the default settings, without NATS.
type server struct {
	*testcluster.Server
	work string // holds the data folder and the files of the loads
	err  error  // the first failure

	members []*server // of its cluster, with itself
	flags   []string  // of its processes
}

// withServers runs a cluster in a temporary folder until use returns. That gets the leader.
func withServers(count int, use func(*server)) error {
	dir, err := os.MkdirTemp("", "grove-sizes")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	path, err := exec.LookPath(*program)
	if err == nil {
		path, err = filepath.Abs(path) // the server runs in dir
	}
	if err != nil {
		return err
	}
	cluster, err := testcluster.New(testcluster.Options{Program: path, Dir: dir, Servers: count})
	if err != nil {
		return err
	}
	defer cluster.Close()
	flags := []string{"--nats.enabled=false", "--log.level=error", "--listen.http=", "--zookeeper.max_per_address=0"}
	if count > 1 {
		flags = append(flags, "--cluster.members="+testcluster.Members(cluster.Servers))
	}
	members := make([]*server, count)
	for i, process := range cluster.Servers {
		members[i] = &server{Server: process, work: dir, members: members, flags: flags}
		process.Prepare = func(cmd *exec.Cmd) { cmd.Stderr = os.Stderr }
		err = errors.Join(err, process.Start(flags...))
	}
	leader := members[0]
	for _, s := range members {
		err = cmp.Or(err, s.awaitSession())
		if s.Status().Leads() {
			leader = s
		}
	}
	if err != nil {
		return err
	}
	use(leader)
	return leader.err
}

// start returns when the server has opened a session.
func (s *server) start() error {
	if err := s.Start(s.flags...); err != nil {
		return err
	}
	return s.awaitSession()
}

func (s *server) awaitSession() error {
	return s.await("a session", func() bool {
		c := &session{}
		return c.connect(s.ZooKeeper) == nil && c.Socket.Close() == nil
	})
}

// restart measures the time from kill -9 to the next session.
func (s *server) restart(name string, items int) {
	if s.err != nil {
		return
	}
	s.Kill()
	began := time.Now()
	if s.err = s.start(); s.err == nil {
		s.print(name, items, time.Since(began), s.processorTime(), "")
	}
}

// await polls a condition.
func (s *server) await(what string, holds func() bool) error {
	for deadline := time.Now().Add(serverTimeout); !holds(); {
		if time.Now().After(deadline) {
			return fmt.Errorf("waited %v for %s", serverTimeout, what)
		}
		if !s.Running() {
			return errors.New("the server has ended")
		}
		time.Sleep(20 * time.Millisecond)
	}
	return nil
}

func (s *server) writesSnapshot() bool {
	names, _ := filepath.Glob(filepath.Join(s.Dir, "snapshots", "*.tmp"))
	return len(names) > 0
}

// awaitSnapshot returns when the server has written no snapshot for half a second. It deletes old files in that time.
func (s *server) awaitSnapshot() error { return s.awaitEnd(s.writesSnapshot) }

func (s *server) awaitEnd(writesSnapshot func() bool) error {
	seen := time.Now()
	return s.await("the end of the snapshot", func() bool {
		if writesSnapshot() {
			seen = time.Now()
		}
		return time.Since(seen) > time.Second/2
	})
}

// processorTime is the sum over the threads of the server.
func (s *server) processorTime() (sum time.Duration) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", s.Pid()))
	for _, name := range threads {
		nanoseconds, _ := twoNumbers(name)
		sum += time.Duration(nanoseconds)
	}
	return sum
}

// resident is the memory of the server, in bytes.
func (s *server) resident() int64 {
	_, pages := twoNumbers(fmt.Sprintf("/proc/%d/statm", s.Pid()))
	return pages * int64(os.Getpagesize())
}

// twoNumbers reads the beginning of a file in /proc. It returns zeros for a thread that has ended.
func twoNumbers(name string) (first, second int64) {
	text, _ := os.ReadFile(name)
	_, _ = fmt.Sscan(string(text), &first, &second)
	return first, second
}
