//go:build slow && unix

package main

import (
	"context"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/network"
)

// droppingNetwork lets commands connect only to one member at first. Later it drops all packets to and from that member.
type droppingNetwork struct {
	net.ListenConfig
	member string
	drops  atomic.Bool
}

func (n *droppingNetwork) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	switch drops := n.drops.Load(); {
	case drops && address == n.member:
		<-ctx.Done()
		return nil, ctx.Err()
	case !drops && address != n.member:
		return nil, net.ErrClosed
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil || address != n.member {
		return conn, err
	}
	near, far := net.Pipe()
	go func() { n.forward(conn, far); conn.Close() }()
	go n.forward(far, conn)
	return near, nil
}

// forward passes bytes on, or drops them, until their source is closed. The receiver does not learn of that.
func (n *droppingNetwork) forward(to, from net.Conn) {
	buffer := make([]byte, 4<<10)
	for {
		size, err := from.Read(buffer)
		if err != nil {
			return
		}
		if !n.drops.Load() {
			_, _ = to.Write(buffer[:size])
		}
	}
}

// The machine of a follower dies without closing its clients' connections. No job is ended, the instance keeps its node,
// and the watch prints the change that it has missed. The jobs are processes, so the test needs real time.
func TestCommandsOutliveASilentMember(t *testing.T) {
	t.Parallel()
	// These commands make their process adopt all orphans, including the orphans of other tests.
	if os.Getenv("TEST_IN_OWN_PROCESS") == "" {
		test := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.timeout=10m", "-test.run=^"+t.Name()+"$")
		test.Env = append(os.Environ(), "TEST_IN_OWN_PROCESS=1")
		output, err := test.CombinedOutput()
		if err != nil || !strings.Contains(string(output), "--- PASS: "+t.Name()) {
			t.Fatalf("%v:\n%s", err, output)
		}
		return
	}
	const sessionTimeout = 10 * time.Second // the default
	e := newSteadyEnsemble(t)
	leader, follower := e.leader(), e.servers[0]
	if follower == leader {
		follower = e.servers[1]
	}
	observer, link := connect(t, leader.zookeeper), &droppingNetwork{member: follower.zookeeper}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, interrupt := context.WithCancel(network.With(t.Context(), link))
	defer interrupt()
	start := func(args ...string) (output func() string) {
		var out logBuffer
		output = func() string { out.mu.Lock(); defer out.mu.Unlock(); return out.text.String() }
		running.Go(func() {
			status := run(ctx, append([]string{"--server", follower.zookeeper + "," + leader.zookeeper}, args...), nil, &out, &out)
			if ctx.Err() == nil {
				t.Errorf("%s has exited with status %d:\n%s", args[0], status, output())
			}
		})
		eventually(t, args[0]+" has started", func() bool { return output() != "" })
		return output
	}
	const job, instance = "echo started; exec sleep 600", "/services/web/host:80"
	jobs := map[string]func() string{
		"lock":     start("lock", "/lock", "--", "sh", "-c", job),
		"elect":    start("elect", "/leader", "--", "sh", "-c", job),
		"register": start("register", "/services/web", "host:80", "--", "sh", "-c", job),
	}
	watched := start("watch", "/w")
	eventually(t, "the instance is registered", func() bool { exists, _, err := observer.Exists(instance); return exists && err == nil })
	_, _, changed, err := observer.GetW(instance)
	if err != nil {
		t.Fatal(err)
	}

	link.drops.Store(true)
	e.kill(follower)
	if _, stderr, status := runGrove(t, "create", "/w", "--server", leader.zookeeper); status != 0 {
		t.Fatal(stderr)
	}
	select {
	case event := <-changed:
		t.Errorf("the instance has changed: %v", event)
	case <-time.After(sessionTimeout * 3 / 2):
	}
	for name, output := range jobs {
		if output() != "started\n" {
			t.Errorf("%s has printed:\n%s", name, output())
		}
	}
	if !strings.Contains(watched(), "NodeCreated /w\n") || !strings.Contains(watched(), "connected again\n") {
		t.Errorf("watch has printed:\n%s", watched())
	}
}
