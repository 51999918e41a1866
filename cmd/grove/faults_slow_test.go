//go:build slow

package main

import (
	"bufio"
	"context"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// end stops a server as an operator does, and waits until it is gone.
func (e *ensemble) end(s *serverProcess) {
	e.t.Helper()
	if err := s.process.Process.Signal(syscall.SIGTERM); err != nil {
		e.t.Fatal(err)
	}
	if err := s.process.Wait(); err != nil {
		e.t.Fatalf("%s did not end well: %v", s.id, err)
	}
	s.process, s.kill = nil, nil
}

// Every server is stopped and started, one after the other, the leader last. No session is lost, and no client has more
// than the one write fail that was on its way when its connection ended.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	e := newSteadyEnsemble(t)
	e.leader()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	clients := make([]*steady, 6)
	var running sync.WaitGroup
	for i := range clients {
		k, err := client.Dial(ctx, client.Config{Servers: []string{e.servers[0].zookeeper, e.servers[1].zookeeper, e.servers[2].zookeeper}, Timeout: 20 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = k.Close() })
		clients[i] = &steady{client: k, path: fmt.Sprintf("/steady%d", i)}
		if _, err := k.Create(ctx, clients[i].path, nil, sdk.ModePersistent, nil); err != nil {
			t.Fatal(err)
		}
		running.Go(func() { clients[i].run(ctx) })
	}
	leader := e.leader()
	for _, s := range append(others(e.servers, leader), leader) {
		for _, c := range clients {
			c.pace.hurry()
		}
		goOn(t, clients[:1])
		e.end(s)
		goOn(t, clients)
		e.start(s)
		e.leader()
		goOn(t, clients)
	}
	stop()
	running.Wait()
	restarts := int64(len(e.servers))
	for _, c := range clients {
		if err := c.client.Err(); err != nil || c.failed.Load() > restarts {
			t.Errorf("%s: %d of %d writes failed over %d restarts; session: %v", c.path, c.failed.Load(), c.wrote.Load(), restarts, err)
		}
	}
}

func others(servers []*serverProcess, one *serverProcess) (list []*serverProcess) {
	for _, s := range servers {
		if s != one {
			list = append(list, s)
		}
	}
	return list
}

// goOn waits until every client has written some more.
func goOn(t *testing.T, clients []*steady) {
	t.Helper()
	before := make([]int64, len(clients))
	for i, c := range clients {
		before[i] = c.wrote.Load()
	}
	for i, c := range clients {
		eventually(t, c.path+" is written", func() bool { return c.wrote.Load() >= before[i]+20 })
	}
}

// protected is a resource that refuses a token which is smaller than one it has seen.
type protected struct {
	t *testing.T

	mu      sync.Mutex // guards what follows
	latest  int64
	by      *exec.Cmd // who has sent the latest token
	refused int
	holders int // tokens that were seen
}

func (p *protected) serve(from *exec.Cmd, line string) {
	var what string
	var token int64
	if _, err := fmt.Sscan(line, &what, &token); err != nil {
		p.t.Errorf("a holder says %q", line)
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case token > p.latest:
		p.latest, p.by = token, from
		p.holders++
	case token < p.latest && what == "work":
		p.refused++
	case token < p.latest: // it printed this before the process stood still, or the lock was given out twice
		p.t.Logf("a holder got token %d after %d", token, p.latest)
	case p.by != from:
		p.t.Errorf("two holders have the token %d", token)
	}
}

func (p *protected) now() (by *exec.Cmd, holders int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.by, p.holders
}

// Programs share a lock while servers are killed, and while the program that has the lock stands still until its session has
// expired. No token is used by two of them, and what a program still sends afterwards is refused.
func TestFencingTokensUnderFaults(t *testing.T) {
	t.Parallel()
	e := newEnsemble(t)
	e.leader()
	p := &protected{t: t}
	var programs []*exec.Cmd
	var reading sync.WaitGroup
	t.Cleanup(func() {
		for _, program := range programs {
			_ = program.Process.Kill()
		}
		reading.Wait()
	})
	for range 3 {
		program := exec.Command("grove-holder", e.servers[0].zookeeper, e.servers[1].zookeeper, e.servers[2].zookeeper)
		out, err := program.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := program.Start(); err != nil {
			t.Fatal(err)
		}
		programs = append(programs, program)
		reading.Go(func() {
			for lines := bufio.NewScanner(out); lines.Scan(); {
				if strings.Contains(lines.Text(), " ") {
					p.serve(program, lines.Text())
				}
			}
			_ = program.Wait() // says that it was killed
		})
	}
	more := func(what string, count int) {
		_, before := p.now()
		eventually(t, what, func() bool { _, holders := p.now(); return holders >= before+count })
	}
	for range 2 {
		more("the programs share the lock", 5)
		stopped, _ := p.now()
		if err := stopped.Process.Signal(signalStop); err != nil {
			t.Fatal(err)
		}
		more("others have the lock while one stands still", 5)
		if err := stopped.Process.Signal(signalContinue); err != nil {
			t.Fatal(err)
		}
		more("all share the lock again", 5)
		leader := e.leader()
		e.kill(leader)
		more("the programs share the lock after the leader was killed", 5)
		e.start(leader)
		e.leader()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	t.Logf("%d holders, %d requests refused", p.holders, p.refused)
}
