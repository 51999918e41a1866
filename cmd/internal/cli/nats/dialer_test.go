package nats

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// Of two servers, one hangs. The dialer passes over it once, and after that gives a slow server the whole timeout.
func TestSilentServerDoesNotUseUpTheTimeout(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		silent, greeting := simtest.Listen(t), simtest.Listen(t)
		defer silent.Close()
		defer greeting.Close()
		go func() {
			if conn, err := greeting.Accept(); err == nil {
				_, _ = io.WriteString(conn, "INFO {}") // the test compares what arrives
				_ = conn.Close()
			}
		}()
		d := newImpatientDialer(2, time.Minute)
		d.dial = func(_, address string, _ time.Duration) (net.Conn, error) { return simtest.Dial(t, address), nil }

		conn, err := d.Dial("tcp", greeting.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		if text, err := io.ReadAll(conn); string(text) != "INFO {}" {
			t.Errorf("the client reads %q, %v", text, err)
		}
		start := time.Now()
		if _, err := d.Dial("tcp", silent.Addr().String()); err == nil || time.Since(start) != greetingTimeout {
			t.Errorf("a silent server gives %v after %v", err, time.Since(start))
		}
		if _, err := d.Dial("tcp", silent.Addr().String()); err != nil {
			t.Errorf("the last server is passed over: %v", err)
		}
	})
}
