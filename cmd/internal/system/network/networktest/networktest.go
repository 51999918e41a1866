// Package networktest connects the server and the commands to the network of a test that runs in simtest.Run. Only tests
// import it.
package networktest

import (
	"context"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// The first call of signal.Notify starts goroutines that never end, so a command must not make it on virtual time.
func init() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)
	signal.Stop(signals)
}

// Context returns the context of the test, with its network.
func Context(t testing.TB) context.Context { return network.With(t.Context(), simtest.NetworkOf(t)) }

// ServeHTTP serves a handler until the test ends, and returns its address.
func ServeHTTP(t testing.TB, handler http.HandlerFunc) (address string) {
	listener, server := simtest.Listen(t), &http.Server{Handler: handler}
	go func() { _ = server.Serve(listener) }() // Close ends it
	t.Cleanup(func() { _ = server.Close() })
	return listener.Addr().String()
}
