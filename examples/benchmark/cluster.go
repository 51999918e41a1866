package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// kind is a server of some make.
type kind struct {
	name    string
	speaks  protocol
	version func() string
	command func(s *server, all []*server) (*exec.Cmd, error) // starts s with what it has in its folder
	rivals  []string                                          // a program that locks and leads, see locks.go
	extra   bool                                              // only the tasks that name this kind run on it
	program string                                            // of Grove; "" for the other systems

	snapshotFiles string // the pattern of a server's snapshots, below its directory

	// secured replaces speaks in a real installation, and place gives a server its folder and addresses there.
	secured securedProtocol
	place   func(s *server)

	// prepare sets up a cluster that has started. It is nil if there is nothing to set up.
	prepare func(ctx context.Context, s *server) error

	// attach connects a client that stays until the cluster is closed. It is nil if there is none. Detach may come with an error.
	attach func(ctx context.Context, c *cluster) (detach func(), err error)

	// settle waits until the servers have finished the work that a load has left them. It is nil if loads leave none.
	settle func(ctx context.Context, all []*server) error
}

// driver returns what loads the servers.
func (k kind) driver() driver {
	if k.secured != nil {
		return k.secured
	}
	return k.speaks
}

// server is one server. Its addresses stay the same from one process to the next.
type server struct {
	number               int // from 1
	dir                  string
	client, peer, second string    // host:port; what the second is for depends on the kind
	http, nats, spare    string    // host:port; only Grove uses them, the spare one for a second frontend
	process              *exec.Cmd // nil while it does not run
}

// cluster is one server or more, of one kind.
type cluster struct {
	kind
	servers []*server
	detach  func() // nil without kind.attach
}

// startCluster starts servers with nothing in them and waits until they serve.
func startCluster(ctx context.Context, k kind, dir string, size int) (*cluster, error) {
	c := &cluster{kind: k}
	for i := range size {
		s := &server{number: i + 1, dir: filepath.Join(dir, fmt.Sprintf("%s-%d", k.name, i+1))}
		if k.place != nil {
			k.place(s)
		}
		if err := os.MkdirAll(s.dir, 0o700); err != nil {
			return c, err
		}
		c.servers = append(c.servers, s)
	}
	if err := c.chooseAddresses(); err != nil {
		return c, err
	}
	for _, s := range c.servers {
		if err := c.start(s); err != nil {
			return c, err
		}
	}
	if err := c.await(ctx); err != nil {
		return c, err
	}
	if c.prepare != nil {
		if err := c.prepare(ctx, c.servers[0]); err != nil {
			return c, err
		}
	}
	if c.attach != nil {
		var err error
		if c.detach, err = c.attach(ctx, c); err != nil {
			return c, err
		}
	}
	return c, c.settled(ctx)
}

// chooseAddresses replaces empty addresses by free ports on loopback. It holds each until it has all, so that no two are equal.
func (c *cluster) chooseAddresses() error {
	for _, s := range c.servers {
		for _, address := range []*string{&s.client, &s.peer, &s.second, &s.http, &s.nats, &s.spare} {
			if *address != "" {
				continue
			}
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				return err
			}
			defer l.Close()
			*address = l.Addr().String()
		}
	}
	return nil
}

// settled waits until the servers have no work left.
func (c *cluster) settled(ctx context.Context) error {
	if c.settle == nil {
		return nil
	}
	return c.settle(ctx, c.servers)
}

// start runs a server. What it prints goes to a file beside its data.
func (c *cluster) start(s *server) error {
	cmd, err := c.command(s, c.servers)
	if err != nil {
		return err
	}
	log, err := os.OpenFile(s.dir+".log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close() // the process has its own
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.dir, log, log
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", c.name, err)
	}
	s.process = cmd
	return nil
}

// kill is kill -9.
func (s *server) kill() {
	if s.process != nil {
		_ = s.process.Process.Kill()
		_ = s.process.Wait() // says that it was killed
		s.process = nil
	}
}

// close kills all and forgets what they held.
func (c *cluster) close() {
	if c.detach != nil {
		c.detach()
	}
	for _, s := range c.servers {
		s.kill()
		_ = os.RemoveAll(s.dir)
	}
}

// await waits until every server answers a read, and somebody leads.
func (c *cluster) await(ctx context.Context) error {
	for _, s := range c.servers {
		if err := c.answers(ctx, s); err != nil {
			return err
		}
	}
	_, err := c.leader(ctx)
	return err
}

// answers waits until a server answers a read.
func (c *cluster) answers(ctx context.Context, s *server) error {
	return until(ctx, fmt.Sprintf("%s %d answers, see %s.log", c.name, s.number, s.dir), func(ctx context.Context) bool {
		return c.driver().read(ctx, s.client) == nil
	})
}

// leader waits until a server says that it leads.
func (c *cluster) leader(ctx context.Context) (leader *server, err error) {
	err = until(ctx, c.name+" has a leader", func(ctx context.Context) bool {
		for _, s := range c.servers {
			if leader = s; s.process != nil && c.driver().leads(ctx, s.client) {
				return true
			}
		}
		return false
	})
	return leader, err
}

// until tries again every few milliseconds, each time for two seconds at most, for two minutes at most.
func until(ctx context.Context, what string, holds func(context.Context) bool) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	for {
		attempt, end := context.WithTimeout(ctx, 2*time.Second)
		held := holds(attempt)
		end()
		switch {
		case held:
			return nil
		case ctx.Err() != nil:
			return fmt.Errorf("waited in vain until %s: %w", what, ctx.Err())
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// addresses are where clients find the servers that run, the leader first.
func (c *cluster) addresses(ctx context.Context) ([]string, error) {
	leader, err := c.leader(ctx)
	if err != nil {
		return nil, err
	}
	list := []string{leader.client}
	for _, s := range c.servers {
		if s != leader && s.process != nil {
			list = append(list, s.client)
		}
	}
	return list, nil
}
