package onethread

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
)

// socket is a TCP connection that reads and writes through this package.
type socket struct{ *net.TCPConn }

func (s socket) Read(p []byte) (int, error)  { return Read(s.TCPConn, p) }
func (s socket) Write(p []byte) (int, error) { return Write(s.TCPConn, p) }

func useOne(t *testing.T) {
	before := runtime.GOMAXPROCS(0)
	Use(true)
	t.Cleanup(func() {
		Use(false)
		runtime.GOMAXPROCS(before)
	})
}

func connect(t *testing.T) (near, far socket) {
	t.Helper()
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if near.TCPConn, err = net.DialTCP("tcp", nil, listener.Addr().(*net.TCPAddr)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = near.Close() })
	if far.TCPConn, err = listener.AcceptTCP(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = far.Close() })
	return near, far
}

func TestUseSetsTheNumberOfThreads(t *testing.T) {
	if useOne(t); !InUse() || runtime.GOMAXPROCS(0) != 1 {
		t.Errorf("InUse is %v with %d threads", InUse(), runtime.GOMAXPROCS(0))
	}
	if Use(false); InUse() {
		t.Error("one thread is still in use")
	}
}

// The socket's buffer is smaller than a message, so the writers have to wait in the middle of one.
func TestMessagesOfTwoWritersArriveWhole(t *testing.T) {
	useOne(t)
	near, far := connect(t)
	if err := near.SetWriteBuffer(8 << 10); err != nil {
		t.Fatal(err)
	}
	const length, count = 60 << 10, 10
	message := make([]byte, length)
	_, _ = rand.NewChaCha8([32]byte{}).Read(message) // it never fails
	var writers sync.WaitGroup
	defer writers.Wait()
	defer far.Close()
	for range 2 {
		writers.Go(func() {
			for range count {
				if n, err := near.Write(message); n != length || err != nil {
					t.Errorf("wrote %d of %d bytes: %v", n, length, err)
					_ = near.Close() // which ends the reader
				}
			}
		})
	}
	got := make([]byte, 2*count*length)
	if _, err := io.ReadFull(far, got); err != nil || !bytes.Equal(got, bytes.Repeat(message, 2*count)) {
		t.Errorf("the bytes differ from those that were written; error %v", err)
	}
}

func TestErrorsAreThoseOfPackageNet(t *testing.T) {
	past := time.Unix(1, 0)
	for name, prepare := range map[string]func(near, far socket) error{
		"the other end has closed":  func(near, far socket) error { return errors.Join(far.CloseWrite(), near.CloseWrite()) },
		"the other end has reset":   func(_, far socket) error { return errors.Join(far.SetLinger(0), far.Close()) },
		"this end is closed":        func(near, _ socket) error { return near.Close() },
		"the deadlines have passed": func(near, _ socket) error { return near.SetDeadline(past) },
		"a read waits in vain":      func(near, _ socket) error { return near.SetReadDeadline(time.Now().Add(time.Millisecond)) },
	} {
		t.Run(name, func(t *testing.T) {
			results := func() string {
				near, far := connect(t)
				if err := prepare(near, far); err != nil {
					t.Fatal(err)
				}
				read, readErr := near.Read(make([]byte, 1))
				written, writeErr := near.Write([]byte("x"))
				text := fmt.Sprintf("read %d, %T %[2]v, timeout %v; wrote %d, %T %[5]v",
					read, readErr, errors.Is(readErr, os.ErrDeadlineExceeded), written, writeErr)
				return strings.NewReplacer(near.LocalAddr().String(), "near", near.RemoteAddr().String(), "far").Replace(text)
			}
			want := results()
			if useOne(t); results() != want {
				t.Errorf("got  %s\nwant %s", results(), want)
			}
		})
	}
}
