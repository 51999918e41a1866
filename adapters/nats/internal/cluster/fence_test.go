package cluster

import (
	"io"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
)

func TestNewRouteCarriesNothingBeforeTheLoginsAreChecked(t *testing.T) {
	r := newRoutes("a", "", nil, slog.New(slog.DiscardHandler))
	defer r.close()
	var checks atomic.Int64
	r.checkLogins = func() { checks.Add(1) }
	server, near := net.Pipe()
	far, member := net.Pipe()
	r.running.Go(func() { r.splice(near, far, "b") })
	for range 2 {
		_, err := member.Write([]byte{1})
		if err == nil {
			_, err = io.ReadFull(server, make([]byte, 1))
		}
		if err != nil || checks.Load() != 1 {
			t.Fatalf("the server has read after %d checks: %v", checks.Load(), err)
		}
	}
}
