package peer

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/question"
)

// A call carries one question of package question, and its answer. A call stream carries one call after the other. It is a
// connection of the kind of report streams with another version in its hello.
//
//	question  length of the name, 1 byte; the name; length of the body as uvarint; the body
//	answer    outcome, 1 byte; length of the body as uvarint; the body, or the text of the error
const callsVersion = 3

// The outcomes of a call. The numbers are part of the protocol.
const (
	callAnswered = 1
	callFailed   = 2
	callUnknown  = 3
)

// callStream is one end of a call stream. One goroutine at a time may use it.
type callStream struct {
	conn    net.Conn
	from    *bufio.Reader
	cluster cluster.ID // of both ends when the stream was opened
	addr    string     // of the member in the asker's list then; a new server with the same id can have another
	hello   []byte     // until it is sent
}

// Call puts a question to a member, and waits for the answer of its handler until ctx ends.
func (p *Port) Call(ctx context.Context, to cluster.Member, name question.Name, body []byte) ([]byte, error) {
	answer, err := p.call(ctx, to, name, body)
	if errors.Is(err, question.ErrTooLarge) { // some callers ignore errors, because they soon ask again
		p.logger.WarnSometimes("question "+string(name), "a question to another member was not sent", "member", to.ID, "error", err)
	}
	return answer, err
}

func (p *Port) call(ctx context.Context, to cluster.Member, name question.Name, body []byte) ([]byte, error) {
	if len(name) > cluster.MaxText {
		return nil, tooLarge("the name", name, len(name), cluster.MaxText)
	}
	if len(body) > question.MaxBody {
		return nil, tooLarge("the body", name, len(body), question.MaxBody)
	}
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	if name.Repeatable() {
		if s := p.idleCalls.take(to, p.Cluster()); s != nil {
			answer, broken, err := p.callOn(ctx, s, to, name, body)
			if !broken || ctx.Err() != nil {
				return answer, err
			} // the member may have restarted since the last call
		}
	}
	s := &callStream{cluster: p.Cluster(), addr: to.Addr, hello: appendHello(nil, p.self(), 0)}
	s.hello[0] = callsVersion
	conn, err := p.dial(ctx, kindReports, to, greetTimeout)
	if err != nil {
		return nil, err
	}
	s.conn, s.from = conn, bufio.NewReader(conn)
	answer, _, err := p.callOn(ctx, s, to, name, body)
	return answer, err
}

func tooLarge(part string, name question.Name, size, limit int) error {
	return fmt.Errorf("%s of the question %q is %w: it has %d bytes, and the limit is %d", part, name, question.ErrTooLarge, size, limit)
}

// callOn makes a call on a stream, and keeps the stream for the next one unless it is broken.
func (p *Port) callOn(
	ctx context.Context, s *callStream, to cluster.Member, name question.Name, body []byte,
) (answer []byte, broken bool, err error) {
	unwatch := context.AfterFunc(ctx, func() { abort(s.conn) })
	outcome, answer, err := s.exchange(name, body)
	if !unwatch() {
		err = context.Cause(ctx)
	}
	if err != nil {
		abort(s.conn)
		p.idleCalls.closeAll(to.ID) // the others have taken the same path
		return nil, true, fmt.Errorf("ask %s: %w", to.ID, err)
	}
	p.idleCalls.keep(to.ID, s)
	switch outcome {
	case callAnswered:
		return answer, false, nil
	case callUnknown:
		return nil, false, question.ErrUnknown
	}
	return nil, false, errors.New(string(answer))
}

// exchange sends a question and reads the answer.
func (s *callStream) exchange(name question.Name, body []byte) (outcome byte, answer []byte, err error) {
	head := appendText(s.hello, string(name))
	s.hello = nil
	if err := s.write(head, body); err != nil {
		return 0, nil, err
	}
	if outcome, err = s.from.ReadByte(); err != nil {
		return 0, nil, err
	}
	answer, err = s.readBody()
	return outcome, answer, err
}

// write sends a head, and a body behind its length. It copies only a small body.
func (s *callStream) write(head, body []byte) error {
	message := binary.AppendUvarint(head, uint64(len(body)))
	if len(body) <= sendBuffer {
		message, body = append(message, body...), nil
	}
	_, err := s.conn.Write(message)
	if err == nil && body != nil {
		_, err = s.conn.Write(body)
	}
	return err
}

// readBody reads a body behind its length. The caller may keep it.
func (s *callStream) readBody() ([]byte, error) {
	length, err := binary.ReadUvarint(s.from)
	if err != nil {
		return nil, err
	}
	if length > question.MaxBody {
		return nil, errNotGrove
	}
	body := frameReader{r: s.from}
	err = body.fill(int(length))
	return body.buf, err
}

// serveCalls is the answering end of a call stream.
func (p *Port) serveCalls(conn net.Conn) {
	s := callStream{conn: conn, from: bufio.NewReader(conn), cluster: p.Cluster()}
	for conn.SetDeadline(time.Now().Add(reportIdleTimeout)) == nil {
		name, err := readText(s.from)
		if err != nil {
			return
		}
		body, err := s.readBody()
		if err != nil || p.Cluster() != s.cluster {
			return
		}
		outcome := byte(callAnswered)
		answer, err := p.handle(question.Name(name), body)
		if errors.Is(err, question.ErrUnknown) {
			outcome, answer = callUnknown, nil
		} else if err != nil {
			outcome, answer = callFailed, []byte(err.Error())
		}
		_ = conn.SetDeadline(dueAfter(int64(len(answer)))) // fails only when the connection has ended
		if err := s.write([]byte{outcome}, answer); err != nil {
			return
		}
	}
}

// handle returns the answer of the handler for a name, or an error if that answer is too large.
func (p *Port) handle(name question.Name, body []byte) ([]byte, error) {
	handler := p.handlers.Calls[name]
	if handler == nil {
		return nil, question.ErrUnknown
	}
	answer, err := handler(p.ctx, body)
	if err == nil && len(answer) > question.MaxBody {
		answer, err = nil, tooLarge("the answer", name, len(answer), question.MaxBody)
	}
	if err != nil {
		p.logger.WarnSometimes("answer "+string(name), "a question of another member was not answered", "question", name, "error", err)
	}
	return answer, err
}

const (
	maxIdleCalls    = 4                     // kept streams to one member
	idleCallTimeout = reportIdleTimeout / 2 // the asker closes an idle stream before the member does
)

// idleCalls keeps the call streams that no call uses. Calls that overlap use a stream each, so a slow one delays no other.
type idleCalls struct {
	mu      sync.Mutex // guards streams
	streams map[string][]*idleCall
}

// idleCall is a kept stream, and the timer that closes it.
type idleCall struct {
	*callStream
	timer *time.Timer
}

// keep takes a stream to a member after a call.
func (c *idleCalls) keep(member string, s *callStream) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.streams[member]) == maxIdleCalls {
		abort(s.conn)
		return
	}
	if c.streams == nil {
		c.streams = make(map[string][]*idleCall)
	}
	idle := &idleCall{callStream: s}
	idle.timer = time.AfterFunc(idleCallTimeout, func() { c.expire(member, idle) })
	c.streams[member] = append(c.streams[member], idle)
}

// take returns the last used stream to a member at its present address and in a cluster, or nil.
func (c *idleCalls) take(to cluster.Member, id cluster.ID) *callStream {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, s := range slices.Backward(c.streams[to.ID]) {
		if s.cluster == id && s.addr == to.Addr {
			return c.remove(to.ID, i)
		}
	}
	return nil
}

// expire closes a stream unless a call has taken it.
func (c *idleCalls) expire(member string, idle *idleCall) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.Index(c.streams[member], idle); i >= 0 {
		abort(c.remove(member, i).conn)
	}
}

// closeAll closes the streams to a member.
func (c *idleCalls) closeAll(member string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.streams[member]) > 0 {
		abort(c.remove(member, 0).conn)
	}
}

// remove takes the stream at a place out. The caller holds mu.
func (c *idleCalls) remove(member string, i int) *callStream {
	idle := c.streams[member][i]
	idle.timer.Stop()
	c.streams[member] = slices.Delete(c.streams[member], i, i+1)
	return idle.callStream
}
