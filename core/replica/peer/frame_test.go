package peer

import (
	"bufio"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/replica/simnet"
)

// The forwarding stream of the follower n2 in term 5: the hello, the record "abc", and a report of 200 bytes. Nodes of
// release 6535163 send and expect these bytes. During a rolling upgrade both releases run in one cluster, so they must never
// change.
var (
	helloBytes = "\x01" + "\x00\x00\x00\x00\x00\x00\x00\x05" + "\x02n2"
	frameBytes = "\x01\x03abc" + "\x02\xc8\x01" + strings.Repeat("r", 200)
)

// The test plays a leader of release 6535163.
func TestBytesOfTheForwardingFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		p, leader := n.start(t, "n2", nil, Handlers{}), n.Listen("n1")
		f := p.Forward("n2", simnet.Addr("n1"), 5, 0, func() {})
		defer f.Close(errTest)
		conn, err := leader.Accept()
		if err != nil {
			t.Fatal(err)
		}
		wantRead(t, conn, "\xA2\x00\x00\x00\x00\x00\x00\x00\x07"+helloBytes)
		mustWrite(t, conn, "\x01")
		settle()
		if err := f.Propose([]byte("abc")); err != nil || !f.Report([]byte(strings.Repeat("r", 200))) {
			t.Errorf("the record or the report was not taken: %v", err)
		}
		wantRead(t, conn, frameBytes)
	})
}

// The test plays a follower of release 6535163.
func TestBytesOfTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type frame struct {
			kind    FrameKind
			payload string
		}
		var got []frame
		n := newNetwork(t)
		n.start(t, "n1", nil, Handlers{Forward: func(s *FollowerStream) {
			if err := s.Accept(); err != nil || s.From != "n2" || s.Term != 5 {
				t.Errorf("stream of %q in term %d, %v, want n2 in term 5", s.From, s.Term, err)
			}
			for range 2 {
				kind, payload, err := s.Next()
				if err != nil {
					t.Error(err)
				}
				got = append(got, frame{kind, string(payload)})
			}
		}})
		conn := n.connect(t, "n1")
		mustWrite(t, conn, "\xA2\x00\x00\x00\x00\x00\x00\x00\x07"+helloBytes)
		wantRead(t, conn, "\x01")
		wait(time.Hour) // no client writes for a while
		mustWrite(t, conn, frameBytes)
		wantClosed(t, conn, 0)
		want := []frame{{FrameRecord, "abc"}, {FrameReport, strings.Repeat("r", 200)}}
		if len(got) != 2 || got[0] != want[0] || got[1] != want[1] {
			t.Errorf("frames %q, want %q", got, want)
		}
	})
}

// A stream ends in the middle of a frame, or has a frame that this release does not know. The leader gets an error, and does
// not reserve the memory that the frame announces.
func TestDamagedFrames(t *testing.T) {
	for name, c := range map[string]struct {
		data string
		want error
	}{
		"end between frames":     {"", io.EOF},
		"unknown kind":           {"\x03\x00", errFrame},
		"too large":              {"\x01\x81\x80\x80\x28", errFrame}, // one byte more than batch.MaxLargeRecord
		"no length":              {"\x01", io.ErrUnexpectedEOF},
		"end within the length":  {"\x01\x80", io.ErrUnexpectedEOF},
		"end within the payload": {"\x01\x80\x80\x80\x08" + strings.Repeat("x", 100_000), io.ErrUnexpectedEOF}, // the largest record
	} {
		frames := frameReader{r: bufio.NewReader(strings.NewReader(c.data))}
		if _, _, err := frames.next(); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
		if cap(frames.buf) > 512<<10 {
			t.Errorf("%s: a buffer of %d bytes for a stream of %d", name, cap(frames.buf), len(c.data))
		}
	}
}

// After a record of 2 MiB a small one arrives. The reader does not keep the large buffer.
func TestBufferOfALargeRecordIsReleased(t *testing.T) {
	data := appendFrame(appendFrame(nil, FrameRecord, make([]byte, 2<<20)), FrameRecord, []byte("small"))
	frames := frameReader{r: bufio.NewReader(strings.NewReader(string(data)))}
	for _, want := range []int{2 << 20, 5} {
		if _, payload, err := frames.next(); err != nil || len(payload) != want {
			t.Errorf("payload of %d bytes, %v, want %d", len(payload), err, want)
		}
	}
	if cap(frames.buf) > 1<<20 {
		t.Errorf("the buffer still has %d bytes", cap(frames.buf))
	}
}

// readerConn reads the bytes of a test like a connection.
type readerConn struct {
	net.Conn
	io.Reader
}

func (c readerConn) Read(p []byte) (int, error) { return c.Reader.Read(p) }

// FuzzForwardingStream reads arbitrary bytes as a hello and frames. When it writes again
// what it has read, there are no more bytes than at first.
func FuzzForwardingStream(f *testing.F) {
	f.Add([]byte(helloBytes + frameBytes))
	f.Add([]byte("\x01\x00\x00\x00\x00\x00\x00\x00\x05\xff"))
	f.Add([]byte("GET / HTTP/1.1\r\n\r\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		from := strings.NewReader(string(data))
		hello, err := readHello(readerConn{Reader: from})
		if err != nil {
			return
		}
		again := appendHello(nil, hello.From, hello.Term)
		frames := frameReader{r: bufio.NewReader(from)}
		for {
			kind, payload, err := frames.next()
			if err != nil {
				break
			}
			again = appendFrame(again, kind, payload)
		}
		if len(again) > len(data) {
			t.Fatalf("%d bytes were read as a hello and frames of %d", len(data), len(again))
		}
	})
}
