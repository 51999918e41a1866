//go:build slow

package main

import (
	"context"
	"fmt"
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
