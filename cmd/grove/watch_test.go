package main

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
)

// The only server of a watch is away for a while. The command says so, and does not seem to watch.
func TestWatchSaysWhenItHasNoServer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		e := newEnsemble(t)
		server := e.leader()
		ctx, interrupt := context.WithCancel(networktest.Context(t))
		var out, log logBuffer
		status := make(chan int)
		go func() {
			status <- run(ctx, []string{"watch", "/w", "--server", server.zookeeper}, nil, &out, &log)
		}()
		time.Sleep(time.Second)
		e.kill(server)
		time.Sleep(time.Second)
		e.start(server)
		time.Sleep(10 * time.Second)
		interrupt()
		got := <-status
		if said := log.text.String(); got != 0 || !strings.Contains(said, "connection lost") || !strings.HasSuffix(said, "connected again\n") {
			t.Errorf("status %d, and it has said:\n%s", got, said)
		}
	})
}
