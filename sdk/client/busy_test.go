package client

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// A server without TLS hangs up at once, which ends Dial. A busy one lets the handshake wait first.
func TestDialTriesABusyServerAgain(t *testing.T) {
	for wait, again := range map[time.Duration]bool{0: false, 3 * time.Second: true} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			attempts := 0
			dial := func(context.Context, string, string) (net.Conn, error) {
				attempts++
				near, far := net.Pipe()
				go func() {
					defer far.Close()
					_ = far.SetDeadline(time.Now().Add(wait + time.Millisecond))
					_, _ = io.Copy(io.Discard, far)
				}()
				return near, nil
			}
			_, err := Dial(ctx, Config{Servers: []string{"server:2281"}, Timeout: 10 * time.Second, TLS: new(tls.Config), Dial: dial})
			if err == nil || attempts > 1 != again {
				t.Errorf("a server that hangs up after %v got %d attempts: %v", wait, attempts, err)
			}
		})
	}
}
