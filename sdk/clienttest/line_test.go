package clienttest

import (
	"io"
	"net"
	"testing"
	"time"
)

// The server sends its last two replies at once and hangs up. A client that sets a deadline before each read gets both.
func TestRepliesOutliveTheServersEnd(t *testing.T) {
	near, far := net.Pipe()
	gone := make(chan struct{})
	go func() {
		defer close(gone)
		defer far.Close()
		_, _ = far.Write([]byte{0, 0, 0, 1, 'a', 0, 0, 0, 1, 'b'})
	}()
	l := newLine(near, nil)
	defer l.Close()
	for _, want := range []byte("ab") {
		if err := l.SetReadDeadline(time.Now().Add(time.Hour)); err != nil {
			t.Fatalf("before reply %c: %v", want, err)
		}
		frame := make([]byte, 5)
		if _, err := io.ReadFull(l, frame); err != nil || frame[4] != want {
			t.Fatalf("reply %c: %q, %v", want, frame, err)
		}
		<-gone
	}
}
