package main

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
)

// A host starts while its server is down. It keeps its files, and catches up when the server is back.
func TestWatchIntoWaitsForItsServer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		e := newEnsemble(t)
		server, dir := e.leader(), t.TempDir()
		ctx, interrupt := context.WithCancel(networktest.Context(t))
		address := server.zookeeper
		expect := func(status int, args ...string) {
			if got := run(ctx, append(args, "--server", address), nil, io.Discard, io.Discard); got != status {
				t.Errorf("%v: status %d, want %d", args, got, status)
			}
		}
		expectFile := func(want string) {
			time.Sleep(30 * time.Second)
			if got, err := os.ReadFile(filepath.Join(dir, "a")); string(got) != want {
				t.Errorf("the file has %q, want %q: %v", got, want, err)
			}
		}
		expect(2, "watch", "/w", "--once")
		expect(1, "watch", "/w", "--into", dir, "--once")
		expect(0, "create", "/w")
		expect(0, "create", "/w/a", "one")
		expect(0, "watch", "/w", "--into", dir, "--once")
		expect(0, "set", "/w/a", "two")
		e.kill(server)
		expect(1, "watch", "/w", "--into", dir, "--once")
		done := make(chan struct{})
		go func() {
			defer close(done)
			expect(0, "watch", "/w", "--into", dir)
		}()
		expectFile("one")
		e.start(server)
		expectFile("two")
		expect(0, "delete", "/w/a")
		expectFile("")
		interrupt()
		<-done
	})
}
