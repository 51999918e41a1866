package sizes

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// patience bounds every wait for the server.
const patience = 5 * time.Minute

// server is a process of grove serve with the default settings, without NATS.
type server struct {
	dir                 string
	client, peer, admin string // addresses
	process             *os.Process
	ended               chan struct{} // closed when the process has ended
	err                 error         // the first failure
}

// withServer runs a server in a temporary folder until use returns.
func withServer(use func(*server)) error {
	dir, err := os.MkdirTemp("", "grove-sizes")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	s := &server{dir: dir}
	if err := freePorts(&s.client, &s.peer, &s.admin); err != nil {
		return err
	}
	defer s.kill()
	if s.err = s.start(); s.err == nil {
		use(s)
	}
	return s.err
}

func freePorts(addresses ...*string) error {
	for _, address := range addresses {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		defer l.Close()
		*address = l.Addr().String()
	}
	return nil
}

// start returns when the server has opened a session.
func (s *server) start() error {
	cmd := exec.Command(*program, "serve", "--data.dir="+filepath.Join(s.dir, "data"), "--nats.enabled=false", "--log.level=error",
		"--listen.zookeeper="+s.client, "--listen.peer="+s.peer, "--listen.admin="+s.admin, "--listen.http=")
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		return err
	}
	s.process, s.ended = cmd.Process, make(chan struct{})
	go func() {
		_ = cmd.Wait() // the server prints why it has ended
		close(s.ended)
	}()
	return s.await("a session", func() bool {
		c := &session{}
		return c.connect(s.client) == nil && c.conn.Close() == nil
	})
}

func (s *server) kill() {
	if s.process != nil {
		_ = s.process.Kill() // it may have ended
		<-s.ended
	}
}

// restart measures the time from kill -9 to the next session.
func (s *server) restart(name string, items int) {
	if s.err != nil {
		return
	}
	s.kill()
	began := time.Now()
	if s.err = s.start(); s.err == nil {
		s.print(name, items, time.Since(began), s.processorTime(), "")
	}
}

// await polls a condition.
func (s *server) await(what string, holds func() bool) error {
	for deadline := time.Now().Add(patience); !holds(); {
		if time.Now().After(deadline) {
			return fmt.Errorf("waited %v for %s", patience, what)
		}
		select {
		case <-s.ended:
			return errors.New("the server has ended")
		case <-time.After(20 * time.Millisecond):
		}
	}
	return nil
}

func (s *server) writesSnapshot() bool {
	names, _ := filepath.Glob(filepath.Join(s.dir, "data", "snapshots", "*.tmp"))
	return len(names) > 0
}

// awaitSnapshot returns when the server has written no snapshot for half a second. It deletes old files in that time.
func (s *server) awaitSnapshot() error {
	seen := time.Now()
	return s.await("the end of the snapshot", func() bool {
		if s.writesSnapshot() {
			seen = time.Now()
		}
		return time.Since(seen) > time.Second/2
	})
}

// processorTime is the sum over the threads of the server.
func (s *server) processorTime() (sum time.Duration) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", s.process.Pid))
	for _, name := range threads {
		nanoseconds, _ := twoNumbers(name)
		sum += time.Duration(nanoseconds)
	}
	return sum
}

// resident is the memory of the server, in bytes.
func (s *server) resident() int64 {
	_, pages := twoNumbers(fmt.Sprintf("/proc/%d/statm", s.process.Pid))
	return pages * int64(os.Getpagesize())
}

// twoNumbers reads the beginning of a file in /proc. It returns zeros for a thread that has ended.
func twoNumbers(name string) (first, second int64) {
	text, _ := os.ReadFile(name)
	_, _ = fmt.Sscan(string(text), &first, &second)
	return first, second
}
