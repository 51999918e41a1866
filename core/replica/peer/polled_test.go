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
		for _, limit := range []time.Duration{pollEvery / 5, 3 * pollEvery / 2, 7 * pollEvery / 2} {
			start := time.Now()
			_ = c.SetDeadline(start.Add(limit))
			if _, err := c.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(start) != limit {
				t.Errorf("a read with a limit of %v ended after %v: %v", limit, time.Since(start), err)
			}
		}
		_ = c.SetDeadline(time.Time{})
		if _, err := c.Read(make([]byte, 1)); err != nil || time.Since(arrives) > calmPollEvery {
			t.Errorf("the read ended %v after the byte had come: %v", time.Since(arrives), err)
		}
	})
}

// A connection looks seldom while the process has few goroutines, and often when a crowd of clients has come. The byte
// arrives right after a look, at a multiple of both intervals.
func TestConnectionsLookMoreOftenInACrowd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		read := func(when string, want time.Duration) {
			arrives := time.Now().Truncate(time.Second).Add(time.Second)
			_, err := newPolledConn(unreported{near, arrives.Add(1)}).Read(make([]byte, 1))
			if got := time.Since(arrives); err != nil || got != want {
				t.Errorf("%s: the read ended %v after the byte had come, want %v: %v", when, got, want, err)
			}
		}
		read("alone", calmPollEvery)
		for range fewGoroutines {
			go func() { <-t.Context().Done() }()
		}
		read("in a crowd", pollEvery)
	})
}
