package simnet

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// pair dials an address, and returns both ends of the connection, which the listener of another node accepts.
func pair(t *testing.T, from *Listener, name string, at *Listener) (near, far net.Conn) {
	t.Helper()
	accepted := make(chan net.Conn)
	go func() {
		conn, _ := at.Accept()
		accepted <- conn
	}()
	near, err := from.DialContext(t.Context(), "tcp", Addr(name))
	if err != nil {
		t.Fatal(err)
	}
	return near, <-accepted
}

// arrives writes a byte, and reports whether the other end reads one within a second.
func arrives(t *testing.T, from, to net.Conn) bool {
	t.Helper()
	_, err := from.Write([]byte{1})
	if err = errors.Join(err, to.SetReadDeadline(time.Now().Add(time.Second))); err == nil {
		_, err = to.Read(make([]byte, 1))
	}
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal(err)
	}
	return err == nil
}

func TestCutDialedSparesTheOtherNodesConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1)
		a, b := n.Listen("a"), n.Listen("b")
		dialedByA, atB := pair(t, a, "b", b)
		dialedByB, atA := pair(t, b, "a", a)
		n.CutDialed("a", "b")
		if arrives(t, dialedByA, atB) || arrives(t, atB, dialedByA) {
			t.Error("the connection that a has dialed carries data")
		}
		if !arrives(t, dialedByB, atA) || !arrives(t, atA, dialedByB) {
			t.Error("the connection that b has dialed carries no data")
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := a.DialContext(ctx, "tcp", Addr("b")); err == nil {
			t.Error("a can dial b")
		}
		if n.Heal(); !arrives(t, dialedByA, atB) {
			t.Error("the connection carries no data after the cut")
		}
	})
}

func TestRedirectAndPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1)
		n.Listen("b")
		n.Redirect("b", "c")
		near, far := pair(t, n.Listen("a"), "b", n.Listen("c"))
		if n.Pause("c"); arrives(t, near, far) {
			t.Error("a paused node gets data")
		}
		if n.Resume("c"); !arrives(t, near, far) {
			t.Error("c gets nothing at the address of b")
		}
	})
}

// A writer waits when the reader does not read, and the reader gets everything that was written before the close.
func TestWriterWaitsAndCloses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1)
		near, far := pair(t, n.Listen("a"), "b", n.Listen("b"))
		_ = near.SetWriteDeadline(time.Now().Add(time.Second))
		written, err := near.Write(make([]byte, 4<<20))
		if written == 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%d bytes were written: %v", written, err)
		}
		_ = near.Close()
		if got, err := io.ReadAll(far); len(got) != written || err != nil {
			t.Errorf("%d of %d bytes were read: %v", len(got), written, err)
		}
		n.Wait()
	})
}
