package soak

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/wire"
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
	conn   net.Conn
	socket *net.TCPConn // below conn, if that has TLS
	input  *bufio.Reader
	frames *wire.Reader
	ticket wire.ConnectResponse
	xid    int32
	zxid   int64 // the highest that the server has told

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
	return &lockSession{conn: conn, socket: socket.(*net.TCPConn), input: input, frames: wire.NewReader(input, wire.DefaultFrameLimit), heard: time.Now()}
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
		s.ticket, s.zxid = earlier.ticket, earlier.zxid
	}
	body, err := s.exchange(wire.AppendConnectRequest(nil, &wire.ConnectRequest{
		LastZxidSeen: s.zxid, TimeoutMillis: int32(sessionTime.Milliseconds()), SessionID: s.ticket.SessionID, Password: s.ticket.Password[:],
	}))
	if err == nil {
		err = wire.DecodeConnectResponse(body, &s.ticket)
	}
	if err == nil && int64(s.ticket.TimeoutMillis) != sessionTime.Milliseconds() {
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
	s.xid++
	xid := s.xid
	if op.Kind == sdk.OpPing {
		xid = wire.XidPing
	}
	request, err := wire.AppendRequest(nil, xid, &op)
	if err != nil {
		return sdk.Stat{}, err
	}
	promised := s.promised
	frame, err := s.exchange(request)
	if err != nil {
		return sdk.Stat{}, err
	}
	header, body, err := wire.DecodeReplyHeader(frame)
	if err != nil {
		return sdk.Stat{}, err
	}
	if header.Xid != xid {
		return sdk.Stat{}, errors.New("the reply belongs to another request")
	}
	if header.Code == sdk.CodeSessionExpired {
		s.promised = promised // this reply does not say that the session lives
	}
	s.zxid = max(s.zxid, header.Zxid)
	var reply sdk.Message
	if err := wire.DecodeReply(header, op.Kind, body, &reply); err != nil {
		return sdk.Stat{}, err
	}
	return reply.Result.Stat, header.Code.Err()
}

// exchange sends a frame and returns the next one that arrives.
func (s *lockSession) exchange(request []byte) ([]byte, error) {
	sent, limit := time.Now(), s.heard.Add(silenceLimit)
	if _, err := s.conn.Write(request); err != nil {
		return nil, err
	}
	if !s.watch(limit) {
		return nil, errSilent
	}
	if err := s.conn.SetReadDeadline(limit); err != nil {
		return nil, err
	}
	frame, err := s.frames.Next()
	if err != nil {
		return nil, err
	}
	if time.Now().After(limit) {
		return nil, errSilent // the reply may have come too late
	}
	s.believe(sent)
	s.heard, s.promised = s.believed, sent.Add(silenceLimit)
	return frame, nil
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
		_ = s.conn.SetReadDeadline(time.Now().Add(probeEvery)) // on a closed connection Peek fails too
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
func (s *lockSession) close() { _ = s.conn.Close() }
