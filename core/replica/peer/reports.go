package peer

import (
	"bufio"
	"context"
	"io"
	"math"
	"net"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// On a report stream a follower sends reports, and the leader confirms each one. It is not the forwarding stream, on which a
// report could wait for a long time behind records. The follower sends a hello and frames of the kind FrameReport, as there.
// The leader refuses by closing the connection, or replies to each frame, big endian:
//
//	Confirmation.Applied, 8 bytes; Confirmation.Forwarded, 8 bytes
const confirmationSize = 16

// Confirmation says that the leader has read a report, and that a majority has followed it afterwards.
type Confirmation struct {
	Applied   uint64 // index of the last entry that the leader's state machine has got
	Forwarded uint64 // bytes that the leader has read of the follower's forwarding stream, or QueueFull
}

// QueueFull in Confirmation.Forwarded means that the leader reads no forwarding stream, because enough records wait.
const QueueFull = math.MaxUint64

// ReportStream is the follower's end of a report stream. One goroutine at a time may use it.
type ReportStream struct {
	conn  net.Conn
	hello []byte // until it is sent
}

// DialReports opens a report stream to the leader of a term.
func (p *Port) DialReports(ctx context.Context, leader cluster.Member, term uint64) (*ReportStream, error) {
	conn, err := p.dial(ctx, kindReports, leader, greetTimeout)
	if err != nil {
		return nil, err
	}
	return &ReportStream{conn: conn, hello: appendHello(nil, p.self(), term)}, nil
}

// Send sends a report and waits for its confirmation. After an error the caller must close the stream.
func (s *ReportStream) Send(ctx context.Context, report []byte) (Confirmation, error) {
	defer context.AfterFunc(ctx, s.Close)()
	if err := s.conn.SetDeadline(time.Now().Add(greetTimeout + TimeToSend(len(report)))); err != nil {
		return Confirmation{}, err
	}
	if _, err := s.conn.Write(appendFrame(s.hello, FrameReport, report)); err != nil {
		return Confirmation{}, err
	}
	s.hello = nil
	reply := make([]byte, confirmationSize)
	_, err := io.ReadFull(s.conn, reply)
	return Confirmation{Applied: number(reply, 0), Forwarded: number(reply, 1)}, err
}

// Close closes the stream. Any goroutine may call it.
func (s *ReportStream) Close() { abort(s.conn) }

// TimeToSend returns how long a number of bytes takes on the slowest line that may connect two members.
func TimeToSend(bytes int) time.Duration { return time.Duration(bytes) * time.Second / slowestLine }

// reportIdleTimeout is how long the leader keeps a report stream on which nothing arrives.
const reportIdleTimeout = time.Minute

// serveReports is the leader's end of a report stream.
func (p *Port) serveReports(conn net.Conn) {
	defer abort(conn)
	hello, version, err := readAnyHello(conn)
	if version == callsVersion {
		p.serveCalls(conn)
	}
	if version == questionsVersion && p.handlers.Question != nil {
		p.serveQuestions(conn, hello)
	}
	if err != nil || version != helloVersion || p.handlers.Confirm == nil {
		return
	}
	frames := frameReader{r: bufio.NewReader(conn)}
	for conn.SetDeadline(time.Now().Add(reportIdleTimeout)) == nil {
		kind, report, err := frames.next()
		if err != nil || kind != FrameReport {
			return
		}
		c, err := p.handlers.Confirm(p.ctx, hello.From, hello.Term, report)
		if err != nil {
			return
		}
		if _, err := conn.Write(appendNumbers(nil, c.Applied, c.Forwarded)); err != nil {
			return
		}
	}
}
