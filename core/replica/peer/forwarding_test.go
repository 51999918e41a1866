package peer

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/replica/batch"
)

var errTest = errors.New("the test closes it")

// startForwarder starts a Forwarder to a leader that the test plays. The connection has no buffer: a write of the Forwarder
// waits until the test reads.
func startForwarder(t *testing.T) (f *Forwarder, leader net.Conn) {
	t.Helper()
	leader, follower := net.Pipe()
	f = newForwarder("n2", 5, 0, func() {}, func(context.Context) (net.Conn, error) { return follower, nil })
	wantRead(t, leader, helloBytes)
	return f, leader
}

// startReadyForwarder starts a Forwarder whose stream the leader has accepted.
func startReadyForwarder(t *testing.T) (f *Forwarder, leader net.Conn) {
	t.Helper()
	f, leader = startForwarder(t)
	mustWrite(t, leader, "\x01")
	synctest.Wait()
	return f, leader
}

// wantUsed closes a Forwarder and checks what it says: after a record was taken, the node has to report that records may be
// lost.
func wantUsed(t *testing.T, f *Forwarder, want bool) {
	t.Helper()
	if used := f.Close(errTest); used != want {
		t.Errorf("closed, used: %v, want %v", used, want)
	}
}

// A follower proposes before the leader has accepted the stream, an hour after that, and after the stream broke. Only the
// second record is taken.
func TestRecordsAreTakenWhileTheLeaderAcceptsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, leader := startForwarder(t)
		if err := f.Propose([]byte("early")); !errors.Is(err, ErrNoLeader) || f.Report([]byte("early")) || f.Ready() {
			t.Errorf("before the leader accepts: %v, ready %v, want %v and false", err, f.Ready(), ErrNoLeader)
		}
		mustWrite(t, leader, "\x01")
		wait(time.Hour)
		if err := f.Propose([]byte("abc")); err != nil || !f.Ready() || f.Err() != nil {
			t.Errorf("when the leader has accepted: %v, ready %v, broken by %v, want nil, true, nil", err, f.Ready(), f.Err())
		}
		wantRead(t, leader, "\x01\x03abc")
		leader.Close()
		synctest.Wait()
		if err := f.Propose([]byte("late")); !errors.Is(err, ErrNoLeader) || f.Report([]byte("late")) || !errors.Is(f.Err(), io.EOF) {
			t.Errorf("when the stream broke: %v, broken by %v, want %v and %v", err, f.Err(), ErrNoLeader, io.EOF)
		}
		wantUsed(t, f, true)
		if !errors.Is(f.Err(), io.EOF) {
			t.Errorf("after Close the cause is %v, want the first one, %v", f.Err(), io.EOF)
		}
	})
}

// The leader never sends anything after it has accepted the stream. When a byte arrives, the other end is confused, and the
// Forwarder gives the stream up.
func TestUnexpectedByteBreaksTheStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, leader := startReadyForwarder(t)
		if err := f.Propose([]byte("the leader does not read this")); err != nil {
			t.Error(err)
		}
		mustWrite(t, leader, "\x01")
		synctest.Wait()
		if err := f.Err(); err == nil || !strings.Contains(err.Error(), "unexpected byte") {
			t.Errorf("broken by %v, want the unexpected byte", err)
		}
		if _, err := leader.Write([]byte("x")); !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("the connection is still open: %v, want %v", err, io.ErrClosedPipe)
		}
		wantUsed(t, f, true)
	})
}

// For two seconds the leader cannot be reached. The Forwarder tries again, first after 5 ms, later after at most 250 ms, and
// tells the node each time, because another node may lead by then.
func TestForwarderTriesAgainWithLongerPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tried []time.Duration
		start, told := time.Now(), 0
		f := newForwarder("n2", 5, time.Second, func() { told++ }, func(context.Context) (net.Conn, error) {
			tried = append(tried, time.Since(start))
			return nil, errors.New("refused")
		})
		wait(3 * time.Second)
		if told != len(tried) {
			t.Errorf("the node was told %d times about %d attempts", told, len(tried))
		}
		wantUsed(t, f, false)
		pauses := make([]time.Duration, len(tried))
		for i, at := range tried[1:] {
			pauses[i] = at - tried[i]
		}
		want := []time.Duration{5, 10, 20, 40, 80, 160, 250, 250, 250, 250, 250, 250}
		for i := range want {
			want[i] *= time.Millisecond
		}
		if tried[0] != time.Second || !slices.Equal(pauses[:len(pauses)-1], want) {
			t.Errorf("first attempt after %v, pauses %v, want 1s and %v", tried[0], pauses, want)
		}
	})
}

// The elected node does not know yet that it leads, and closes the stream; then a confused one answers with a wrong byte.
// The Forwarder connects again, and its records go to the leader that accepts. They arrive in the order in which they were
// proposed.
func TestForwarderConnectsUntilTheLeaderAccepts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const records = 1000
		attempts := 0
		var got []string
		n := newNetwork(t)
		p := n.start(t, "n1", nil, Handlers{Forward: func(s *FollowerStream) {
			switch attempts++; attempts {
			case 1:
				return
			case 2:
				_, _ = s.conn.Write([]byte{9})
				return
			}
			if err := s.Accept(); err != nil {
				t.Error(err)
			}
			for kind, payload, err := s.Next(); err == nil; kind, payload, err = s.Next() {
				got = append(got, fmt.Sprintf("%d %s", kind, payload))
			}
		}})
		changes := 0
		f := p.ForwardTo("n2", memberAt("", "n1"), 5, 0, func() { changes++ })
		wait(time.Second)
		if !f.Ready() || attempts != 3 || changes != 3 {
			t.Fatalf("ready %v after %d attempts, the node was told %d times, want true after 3, 3 times", f.Ready(), attempts, changes)
		}
		var want []string
		for i := range records {
			if err := f.Propose(fmt.Append(nil, i)); err != nil {
				t.Fatal(err)
			}
			want = append(want, fmt.Sprint("1 ", i))
			if i%100 == 0 {
				if !f.Report(fmt.Append(nil, i)) {
					t.Fatal("a report was dropped")
				}
				want = append(want, fmt.Sprint("2 ", i))
			}
			if i%300 == 0 {
				settle()
			}
		}
		settle()
		wantUsed(t, f, true)
		settle()
		if !slices.Equal(got, want) || changes != 4 {
			t.Errorf("%d frames arrived, want %d in order; the node was told %d times, want 4", len(got), len(want), changes)
		}
	})
}

// fillUp proposes records of 1 MiB until one is refused, and gives the number of those that were taken.
func fillUp(t *testing.T, f *Forwarder) (taken int) {
	t.Helper()
	for ; taken <= batch.MaxQueued>>20; taken++ {
		if err := f.Propose(make([]byte, 1<<20)); err != nil {
			if !errors.Is(err, ErrBusy) {
				t.Fatalf("record %d: %v, want %v", taken, err, ErrBusy)
			}
			return taken
		}
	}
	t.Fatalf("%d MiB taken, want at most %d", taken, batch.MaxQueued>>20)
	return 0
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// The leader does not read. Propose never waits: it takes 64 MiB and then refuses records. A caller that was refused tries
// again when the leader reads, because then everything that waits is being sent, or when the stream breaks.
func TestSlowLeaderMakesTheForwarderBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, leader := startReadyForwarder(t)
		if !isClosed(f.Room()) {
			t.Error("there is no room in an empty queue")
		}
		first := make([]byte, 1<<20)
		if err := f.Propose(first); err != nil {
			t.Fatal(err)
		}
		synctest.Wait() // the first record is being sent
		if taken := fillUp(t, f); taken != batch.MaxQueued>>20-1 || f.Report(make([]byte, 1<<20)) {
			t.Errorf("%d MiB taken, want %d, and no report", taken, batch.MaxQueued>>20-1)
		}
		room := f.Room()
		if isClosed(room) {
			t.Error("there is room in a full queue")
		}
		if _, err := io.CopyN(io.Discard, leader, int64(len(appendFrame(nil, FrameRecord, first)))); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if err := f.Propose([]byte("again")); !isClosed(room) || err != nil {
			t.Errorf("the queue is being sent: room %v, %v, want true, nil", isClosed(room), err)
		}
		for range 2 { // half of the queue
			if err := f.Propose(make([]byte, batch.MaxRecord)); err != nil {
				t.Fatal(err)
			}
		}
		if room = f.Room(); isClosed(room) {
			t.Error("there is room in a queue that is half full")
		}
		leader.Close()
		synctest.Wait()
		if !isClosed(room) || !isClosed(f.Room()) {
			t.Error("a caller waits for room in a stream that broke")
		}
		wantUsed(t, f, true)
	})
}

// The node closes a Forwarder that waits for the leader: before the first attempt, while it connects, while the leader does
// not answer the hello, and while the leader does not read. Close does not wait for the leader.
func TestCloseDoesNotWaitForTheLeader(t *testing.T) {
	for name, start := range map[string]func(*testing.T) *Forwarder{
		"first pause": func(*testing.T) *Forwarder {
			return newForwarder("n2", 5, time.Hour, func() {}, func(context.Context) (net.Conn, error) { return nil, errTest })
		},
		"connecting": func(*testing.T) *Forwarder {
			return newForwarder("n2", 5, 0, func() {}, func(ctx context.Context) (net.Conn, error) { <-ctx.Done(); return nil, ctx.Err() })
		},
		"hello": func(t *testing.T) *Forwarder { f, _ := startForwarder(t); return f },
		"record": func(t *testing.T) *Forwarder {
			f, _ := startReadyForwarder(t)
			if err := f.Propose([]byte("abc")); err != nil {
				t.Error(err)
			}
			return f
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, begin := start(t), time.Now()
				synctest.Wait()
				if wantUsed(t, f, name == "record"); time.Since(begin) > 0 || !errors.Is(f.Err(), errTest) {
					t.Errorf("closed after %v, broken by %v, want 0s and %v", time.Since(begin), f.Err(), errTest)
				}
			})
		})
	}
}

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
		f := p.ForwardTo("n2", memberAt("", "n1"), 5, 0, func() {})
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
