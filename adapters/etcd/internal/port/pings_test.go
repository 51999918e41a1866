package port

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// packets is a connection that passes on each write.
type packets struct {
	net.Conn
	sent chan string
}

func (c packets) Write(p []byte) (int, error) {
	c.sent <- string(p)
	return len(p), nil
}

func TestTheAnswerToAPingWaitsForTheNextWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ack = pingAck + "12345678"
		out, start, long := packets{sent: make(chan string, 2)}, time.Now(), strings.Repeat("x", 1024)
		conn := newLazyAcks(out)
		for _, step := range []struct {
			writes, want []string
			at           time.Duration
		}{
			{[]string{"reply"}, []string{"reply"}, 0},
			{[]string{ack, "reply"}, []string{ack + "reply"}, 0},
			{[]string{ack, long + "rest"}, []string{ack + long, "rest"}, 0},
			{[]string{ack, ack}, []string{ack + ack}, 0},
			{[]string{ack}, []string{ack}, ackDelay},
		} {
			for _, text := range step.writes {
				if n, err := fmt.Fprint(conn, text); n != len(text) || err != nil {
					t.Fatalf("wrote %d of %d bytes: %v", n, len(text), err)
				}
			}
			for _, want := range step.want {
				if got := <-out.sent; got != want || time.Since(start) != step.at {
					t.Errorf("got %q after %v, want %q after %v", got, time.Since(start), want, step.at)
				}
			}
		}
	})
}
