package plugin

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// pipeListener accepts the connections of a channel.
type pipeListener struct {
	net.Listener
	conns  chan net.Conn
	closed sync.Once
}

func (l *pipeListener) Accept() (net.Conn, error) {
	if conn, ok := <-l.conns; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (l *pipeListener) Close() error {
	l.closed.Do(func() { close(l.conns) })
	return nil
}

func TestHTTPServerDrains(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		listener, ended := &pipeListener{conns: make(chan net.Conn)}, make(chan error)
		go func() {
			ended <- serveHTTP(ctx, listener, &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				wait, _ := time.ParseDuration(r.URL.RawQuery)
				select {
				case <-time.After(wait):
				case <-r.Context().Done():
				}
			})})
		}()
		dial := func() net.Conn {
			near, far := net.Pipe()
			listener.conns <- far
			return near
		}
		send := func(conn net.Conn, wait string) {
			_, _ = io.WriteString(conn, "GET /?"+wait+" HTTP/1.1\r\nHost: a\r\n\r\n")
		}
		slow, stuck, late := dial(), dial(), dial()
		send(slow, "1s")
		send(stuck, "1h")
		synctest.Wait()
		stop()
		began := time.Now()
		synctest.Wait()
		send(late, "0s")
		for i, conn := range []net.Conn{late, slow} {
			if reply, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil || !reply.Close {
				t.Errorf("client %d: %+v, %v", i, reply, err)
			}
		}
		if err := <-ended; err != nil || time.Since(began) != httpDrainTime {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}
