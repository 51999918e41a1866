package peer

import (
	"errors"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// unreported is a socket that has a byte from some time on, which the poller never reports.
type unreported struct {
	net.Conn
	from time.Time
}

func (c unreported) Read(p []byte) (int, error) {
	if time.Now().Before(c.from) {
		return c.Conn.Read(p)
	}
	return 1, nil
}

// A byte arrives after a second, and the poller is busy. Reads end at their own deadlines until then, and one without a
// deadline finds the byte soon after it has come.
func TestReadDoesNotWaitForThePoller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		arrives := time.Now().Add(time.Second)
		c := newPolledConn(unreported{near, arrives})
		for _, limit := range []time.Duration{pollEvery / 5, 7 * pollEvery / 2} {
			start := time.Now()
			_ = c.SetDeadline(start.Add(limit))
			if _, err := c.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(start) != limit {
				t.Errorf("a read with a limit of %v ended after %v: %v", limit, time.Since(start), err)
			}
		}
		_ = c.SetDeadline(time.Time{})
		if _, err := c.Read(make([]byte, 1)); err != nil || time.Since(arrives) > pollEvery {
			t.Errorf("the read ended %v after the byte had come: %v", time.Since(arrives), err)
		}
	})
}

func TestConnectionsLookAtTheSameMoments(t *testing.T) {
	start := time.Unix(1e9, 0)
	for after, want := range map[time.Duration]time.Duration{0: pollEvery, 1: pollEvery, pollEvery - 1: pollEvery, pollEvery: 2 * pollEvery} {
		if got := nextLook(start.Add(after)).Sub(start); got != want {
			t.Errorf("after %v the next look is at %v, want %v", after, got, want)
		}
	}
}
