//go:build slow

package nats

import (
	"bufio"
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"
)

// usedWriter notes that something was written.
type usedWriter struct{ atomic.Bool }

func (w *usedWriter) Write(p []byte) (int, error) {
	w.Store(true)
	return len(p), nil
}

// The server hangs once the command has announced its subscription. The defaults of nats.go would wait six minutes.
func TestNatsTailLeavesAServerThatHangs(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var announced usedWriter
	ended := make(chan error, 1)
	go func() {
		defer listener.Close()
		_, err := natsTail(ctx, &announced, "--url", "nats://"+listener.Addr().String())
		ended <- err
	}()
	hung, err := listener.Accept()
	if err != nil {
		t.Fatal(<-ended)
	}
	defer hung.Close()
	_, _ = io.WriteString(hung, "INFO {\"max_payload\": 1024, \"headers\": true}\r\n") // the command reports a failure
	for lines := bufio.NewScanner(hung); lines.Scan() && !announced.Load(); {
		if lines.Text() == "PING" {
			_, _ = io.WriteString(hung, "PONG\r\n")
		}
	}
	next, err := listener.Accept()
	if err != nil {
		t.Fatal("the command has stayed with the server:", <-ended)
	}
	_ = next.Close()
}
