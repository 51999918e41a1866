package peer

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// A request about frontends has its length in 2 bytes, big endian. The answer lasts until the connection is closed.
const maxFrontendsAnswer = 512 << 10

// AskFrontends passes an operator's request about frontends to a member, and waits for the answer until ctx ends. Both are
// in the words of the state machine, and the request is shorter than 64 KiB. A member of release 0.2.0 or before closes the
// connection without an answer.
func (p *Port) AskFrontends(ctx context.Context, m cluster.Member, request []byte) ([]byte, error) {
	return p.exchange(ctx, kindFrontends, m, request, maxFrontendsAnswer)
}

// exchange sends one request on a connection of a kind, and reads the answer up to a limit.
func (p *Port) exchange(ctx context.Context, kind byte, m cluster.Member, request []byte, limit int64) ([]byte, error) {
	conn, err := p.dial(ctx, kind, m, greetTimeout)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if _, err := conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(request))), request...)); err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(conn, limit))
}

// serveExchange reads one request, and sends what answer returns, unless answer is nil.
func serveExchange(conn net.Conn, answer func(request []byte) []byte) {
	defer conn.Close()
	var length uint16
	if answer == nil || conn.SetDeadline(time.Now().Add(greetTimeout)) != nil || binary.Read(conn, binary.BigEndian, &length) != nil {
		return
	}
	request := make([]byte, length)
	if _, err := io.ReadFull(conn, request); err == nil {
		reply := answer(request) // it may take longer than the deadline of serveList
		serveList(conn, func() []byte { return reply })
	}
}
