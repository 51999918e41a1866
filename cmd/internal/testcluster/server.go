package testcluster

import (
	"crypto/tls"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"
)

// Timeout bounds every wait for a server.
const Timeout = time.Minute

// Server is one server. Its folder and its addresses stay the same from one process to the next.
type Server struct {
	ID    string
	Index int
	Dir   string // the data folder

	ZooKeeper, Admin, Peer, NATS, HTTP, Etcd string
	Advertised                               string // its address in the member list: Peer, or that of the relay

	Program  string             // of the next process
	Env      []string           // added to the environment of the next process
	Prepare  func(*exec.Cmd)    // may change the command of the next process, such as its output; may be nil
	AdminTLS func() *tls.Config // returns the settings for the admin port; nil if that port has no TLS

	net    *network
	latest atomic.Pointer[Process]
}

// ReserveAddress returns one more address on which the server can listen. It is reserved until the cluster is closed.
func (s *Server) ReserveAddress() (string, error) { return s.net.reserve(s.Index) }

// LogFile returns the name of the file to which all processes of the server append their output.
func (s *Server) LogFile() string { return s.Dir + ".log" }

// Start starts "grove serve" with the server's ID and folder, the three addresses that every release knows, and more flags.
// It does not wait until the server serves.
func (s *Server) Start(flags ...string) error {
	return s.Run(append([]string{"serve", "--node.id=" + s.ID, "--data.dir=" + s.Dir,
		"--listen.zookeeper=" + s.ZooKeeper, "--listen.admin=" + s.Admin, "--listen.peer=" + s.Peer}, flags...)...)
}

// Run starts the server's program with exactly these arguments.
func (s *Server) Run(args ...string) error {
	if s.Running() {
		return fmt.Errorf("%s runs already", s.ID)
	}
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		return err
	}
	log, err := os.OpenFile(s.LogFile(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close() // the process has its own
	cmd := s.net.command(s.Index, s.Program, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = filepath.Dir(s.Dir), log, log
	cmd.Env = append(cmd.Environ(), s.Env...)
	if s.Prepare != nil {
		s.Prepare(cmd)
	}
	p, err := StartProcess(cmd)
	if err != nil {
		return fmt.Errorf("start %s: %w", s.ID, err)
	}
	s.latest.Store(p)
	return nil
}

// Running reports whether the server has a process that has not exited.
func (s *Server) Running() bool { return s.Pid() != 0 }

// Pid returns the ID of the server's process, or 0 if none runs.
func (s *Server) Pid() int {
	p := s.latest.Load()
	if p == nil || !p.Running() {
		return 0
	}
	return p.Pid
}

// Signal sends a signal to the server's process.
func (s *Server) Signal(signal os.Signal) error {
	if !s.Running() {
		return fmt.Errorf("%s does not run: see %s", s.ID, s.LogFile())
	}
	return s.latest.Load().Signal(signal)
}

// Pause freezes the server's process until Resume.
func (s *Server) Pause() error { return s.Signal(signalStop) }

// Resume lets a paused process continue.
func (s *Server) Resume() error { return s.Signal(signalContinue) }

// Wait waits until the latest process has exited, and returns the error of its exit status.
func (s *Server) Wait() error {
	p := s.latest.Load()
	if p == nil {
		return nil
	}
	err := p.Wait()
	if p.Running() {
		return fmt.Errorf("%s: %w: see %s", s.ID, err, s.LogFile())
	}
	return err
}

// Kill ends the server as a crash would, and waits until it is gone. It does nothing if the server does not run.
func (s *Server) Kill() {
	if p := s.latest.Load(); p != nil {
		p.Kill()
	}
}

// Stop ends the server as an operator does, and returns an error unless it exits with status 0.
func (s *Server) Stop() error {
	err := s.Signal(syscall.SIGTERM)
	if err == nil {
		err = s.Wait()
	}
	if err != nil {
		return fmt.Errorf("stop %s: %w", s.ID, err)
	}
	return nil
}
