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

func TestDialGoesOnAfterHandshakesTimeOut(t *testing.T) {
	const timeout = 6 * time.Second
	for name, story := range map[string]struct {
		listens        bool
		deadline, want time.Duration
	}{
		"busy":                    {true, time.Minute, time.Minute},
		"busy without a deadline": {true, 0, timeout},
		"unreachable":             {false, time.Minute, timeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), story.deadline)
			defer cancel()
			if story.deadline == 0 {
				ctx = t.Context()
			}
			dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
				if !story.listens {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				near, _ := net.Pipe()
				return near, nil
			}
			began := time.Now()
			_, err := Dial(ctx, Config{Servers: []string{"a:2281", "b:2281"}, Timeout: timeout, TLS: new(tls.Config), Dial: dial})
			if took := time.Since(began); err == nil || took != story.want {
				t.Errorf("%s: Dial has ended after %v, want %v: %v", name, took, story.want, err)
			}
		})
	}
}
