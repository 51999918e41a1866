package peer

import (
	"bufio"
	"context"
	"net"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// On a question stream a member asks another one question after the other, all in one term. It is a connection of the kind
// of report streams with another version in its hello. The receiver accepts the hello with one byte. Questions and answers
// are frames of the kind FrameReport. The receiver refuses a question by closing the connection. An empty question asks
// whether the receiver is in the term, and has an empty answer.
//
// These streams belong to raft's read index. Any other question is a call, see calls.go.
const questionsVersion = 2

// Questions is the asking end of a question stream. One goroutine at a time may use it.
type Questions struct {
	ctx  context.Context
	port *Port
	to   cluster.Member
	term uint64

	conn    net.Conn    // nil before the first question, and after an error
	unwatch func() bool // keeps the end of ctx from closing conn
	frames  frameReader
	out     []byte
}

// Questions returns a stream to a member. It connects at the first question and after an error, and closes when ctx ends.
func (p *Port) Questions(ctx context.Context, to cluster.Member, term uint64) *Questions {
	return &Questions{ctx: ctx, port: p, to: to, term: term}
}

// Ask returns the answer of Handlers.Question, which is valid until the next call. The member may get the question twice.
func (q *Questions) Ask(question []byte) ([]byte, error) {
	if q.conn != nil {
		if answer, err := q.exchange(question); err == nil {
			return answer, nil
		} // the member may have closed an idle stream
	}
	if err := q.connect(); err != nil {
		return nil, err
	}
	return q.exchange(question)
}

// InTerm returns nil if the member was in the term at some moment during the call. It has then voted in no later one.
func (q *Questions) InTerm() error {
	_, err := q.Ask(nil)
	return err
}

func (q *Questions) connect() error {
	conn, err := q.port.dial(q.ctx, kindReports, q.to, greetTimeout)
	if err != nil {
		return err
	}
	q.conn, q.frames = conn, frameReader{r: bufio.NewReader(conn)}
	q.unwatch = context.AfterFunc(q.ctx, func() { abort(conn) })
	if err = q.greet(); err != nil {
		q.close()
	}
	return err
}

func (q *Questions) greet() error {
	hello := appendHello(nil, q.port.self(), q.term)
	hello[0] = questionsVersion
	if err := q.send(hello); err != nil {
		return err
	}
	_, err := q.frames.r.ReadByte()
	return err
}

func (q *Questions) send(message []byte) error {
	err := q.conn.SetDeadline(time.Now().Add(greetTimeout + TimeToSend(len(message))))
	if err == nil {
		_, err = q.conn.Write(message)
	}
	return err
}

// exchange closes the connection after an error, so that no late answer is taken for that of the next question.
func (q *Questions) exchange(question []byte) (answer []byte, err error) {
	q.out = appendFrame(q.out[:0], FrameReport, question)
	if err = q.send(q.out); err == nil {
		_, answer, err = q.frames.next()
	}
	if err != nil {
		q.close()
	}
	return answer, err
}

func (q *Questions) close() {
	q.unwatch()
	abort(q.conn)
	q.conn = nil
}

// serveQuestions is the answering end of a question stream.
func (p *Port) serveQuestions(conn net.Conn, hello *FollowerStream) {
	frames := frameReader{r: bufio.NewReader(conn)}
	for out := []byte{accepted}; ; {
		if _, err := conn.Write(out); err != nil || conn.SetDeadline(time.Now().Add(reportIdleTimeout)) != nil {
			return
		}
		_, question, err := frames.next()
		if err != nil || !p.isInTerm(hello.Term) {
			return
		}
		var answer []byte
		if len(question) > 0 {
			if answer, err = p.handlers.Question(p.ctx, hello.From, hello.Term, question); err != nil {
				return
			}
		}
		out = appendFrame(out[:0], FrameReport, answer)
	}
}

// isInTerm reports whether this node's raft runs and is in a term. Raft has a term in memory before it votes in it.
func (p *Port) isInTerm(term uint64) bool {
	t := p.transport.Load()
	if t == nil || t.ctx.Err() != nil || !p.RaftAllowed() {
		return false
	}
	l := t.local.Load()
	return l != nil && l.CurrentTerm() == term
}
