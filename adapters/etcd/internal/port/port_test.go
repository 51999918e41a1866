package port

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"

	"google.golang.org/grpc"

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// closeSpy is a listener that calls a function before it closes.
type closeSpy struct {
	net.Listener
	before func()
}

func (l closeSpy) Close() error {
	l.before()
	return l.Listener.Close()
}

// A client tries another member after a closed connection, but not after the answer that its request was canceled.
func TestAStopClosesConnectionsBeforeItCancelsTheirRequests(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		listener := simtest.Listen(t)
		ctx, stop := context.WithCancel(t.Context())
		requests, stopped, answer := make(chan context.Context, 1), make(chan struct{}), make(chan []byte, 1)
		p := Port{GRPC: grpc.NewServer, Outages: new(sdk.OutageSignal), Log: slog.Default(), Clients: client.New(budget.New(1<<30), slog.Default()), HTTP: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			requests <- r.Context()
			stop()
			close(stopped)
			<-r.Context().Done()
			http.Error(w, "canceled", http.StatusRequestTimeout)
		})}
		conn := simtest.Dial(t, listener.Addr().String())
		if _, err := io.WriteString(conn, "POST / HTTP/1.1\r\nHost: etcd\r\nContent-Length: 2\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		go func() {
			text, _ := io.ReadAll(conn) // a reset is as good as a close
			answer <- text
		}()
		p.Serve(ctx, closeSpy{listener, func() {
			if <-stopped; (<-requests).Err() != nil {
				t.Error("the request was canceled while its connection was open")
			}
		}})
		if text := <-answer; len(text) > 0 {
			t.Errorf("the client got %q", text)
		}
	})
}
