package trace

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// echo sends back what one client says until it has said all.
func echo(ln net.Listener) {
	nc, err := ln.Accept()
	if err != nil {
		return
	}
	defer nc.Close()
	_, _ = io.Copy(nc, nc) // the client looks at what comes back
}

// proxied runs a proxy; done ends it.
func proxied(t *testing.T, config Config) (address string, done func() error) {
	t.Helper()
	config.Listener = simtest.Listen(t)
	ctx, cancel := context.WithCancel(networktest.Context(t))
	ended := make(chan error, 1)
	go func() { ended <- Run(ctx, config) }()
	return config.Listener.Addr().String(), func() error {
		cancel()
		return <-ended
	}
}

// lockedBuffer may be read while it is written.
type lockedBuffer struct {
	mu  sync.Mutex // guards buf
	buf bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}
