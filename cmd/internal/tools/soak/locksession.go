package soak

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/tools/zkconn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

const (
	// silenceLimit is how long a client believes in its session after it has last heard from its server.
	silenceLimit = sessionTime * 2 / 3

	// probeEvery is the time between two looks at a silent connection.
	probeEvery = 25 * time.Millisecond
)

var errSilent = errors.New("the server is silent")

// lockSession is one connection of a client that takes locks. A client believes in its session until the connection
// is closed or it has heard nothing for silenceLimit.
//
// A busy machine can keep this process from reading for any time, so the time at which it reads a reply or the end of the
// connection says little. lockSession therefore keeps only times that it can prove: those before it sent a request that was
// answered, and those before the kernel said that the connection was open and had nothing to read. A starved client
// believes for a shorter time than a real one, and never for a longer one.
type lockSession struct {
	conn   zkconn.Conn
	socket *net.TCPConn // below conn, if that has TLS
	input  *bufio.Reader

	heard    time.Time // the last reply has arrived at this time or later
	believed time.Time // the client has believed in its session up to this time, at least
	promised time.Time // silenceLimit after the last answered request was sent, as Client.AliveUntil of the SDK
}

func newLockSession(conn net.Conn) *lockSession {
	socket := conn
	if secured, ok := conn.(*tls.Conn); ok {
		socket = secured.NetConn()
	}
	input := bufio.NewReader(conn)
	return &lockSession{
		conn:   zkconn.Conn{Socket: conn, Frames: wire.NewReader(input, wire.DefaultFrameLimit)},
		socket: socket.(*net.TCPConn), input: input, heard: time.Now(),
	}
}

// openLockSession connects to a server. It continues the session of an earlier connection, if there is one.
func openLockSession(at *node, earlier *lockSession) (*lockSession, error) {
	ctx, cancel := context.WithTimeout(context.Background(), silenceLimit)
	defer cancel()
	conn, err := at.dial(ctx, "tcp", at.ZooKeeper)
	if err != nil {
		return nil, err
	}
	s := newLockSession(conn)
	if earlier != nil {
		s.conn.Session = earlier.conn.Session
	}
	s.conn.QueueConnect(sessionTime)
	err = s.exchange(s.conn.ReadConnect)
	if err == nil && int64(s.conn.Session.TimeoutMillis) != sessionTime.Milliseconds() {
		err = sdk.CodeSessionExpired
	}
	if err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// call sends a request and waits for the reply. It returns the reply's code as the error.
func (s *lockSession) call(op sdk.Op) (sdk.Stat, error) {
	if err := s.conn.Queue(&op); err != nil {
		return sdk.Stat{}, err
	}
	promised := s.promised
	var reply zkconn.Reply
	err := s.exchange(func() (err error) {
		reply, err = s.conn.Next()
		return err
	})
	if err != nil {
		return sdk.Stat{}, err
	}
	if s.conn.Pending() > 0 {
		return sdk.Stat{}, errors.New("the reply belongs to another request")
	}
	if reply.Code == sdk.CodeSessionExpired {
		s.promised = promised // this reply does not say that the session lives
	}
	result, err := s.conn.Result()
	if err != nil {
		return sdk.Stat{}, err
	}
	return result.Stat, reply.Code.Err()
}

// exchange sends the queued request, and calls read when something has arrived.
func (s *lockSession) exchange(read func() error) error {
	sent, limit := time.Now(), s.heard.Add(silenceLimit)
	if err := s.conn.Flush(); err != nil {
		return err
	}
	if !s.watch(limit) {
		return errSilent
	}
	if err := s.conn.Socket.SetReadDeadline(limit); err != nil {
		return err
	}
	if err := read(); err != nil {
		return err
	}
	if time.Now().After(limit) {
		return errSilent // the reply may have come too late
	}
	s.believe(sent)
	s.heard, s.promised = s.believed, sent.Add(silenceLimit)
	return nil
}

// idle waits without a request. It returns an error if the client stops believing meanwhile.
func (s *lockSession) idle(d time.Duration) error {
	if s.watch(time.Now().Add(d)) {
		return net.ErrClosed // a server sends nothing else unasked
	}
	return nil
}

// watch waits until a time, and returns true as soon as something has arrived or the connection has ended.
func (s *lockSession) watch(until time.Time) bool {
	for time.Now().Before(until) {
		_ = s.conn.Socket.SetReadDeadline(time.Now().Add(probeEvery)) // on a closed connection Peek fails too
		if _, err := s.input.Peek(1); !errors.Is(err, os.ErrDeadlineExceeded) {
			return true
		}
		if now := time.Now(); isQuiet(s.socket) {
			s.believe(now)
		}
	}
	return false
}

// believe notes that the connection was still open at a time.
func (s *lockSession) believe(at time.Time) {
	if limit := s.heard.Add(silenceLimit); at.After(limit) {
		at = limit
	}
	if at.After(s.believed) {
		s.believed = at
	}
}

// close ends the connection. The session lasts until its timeout.
func (s *lockSession) close() { _ = s.conn.Socket.Close() }
