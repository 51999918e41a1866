//go:build unix

package onethread

import (
	"io"
	"testing"
)

func TestWriteOnceStopsAtAFullSocket(t *testing.T) {
	useOne(t)
	near, far := connect(t)
	raw, err := near.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	sent := 0
	err = raw.Control(func(fd uintptr) {
		for n := 1; n > 0; sent += n {
			n = WriteOnce(fd, make([]byte, 10_000))
		}
	})
	if err != nil || near.CloseWrite() != nil {
		t.Fatal("the socket is closed")
	}
	if got, err := io.ReadAll(far); err != nil || len(got) != sent || sent == 0 {
		t.Errorf("%d of %d bytes have arrived; error %v", len(got), sent, err)
	}
}
