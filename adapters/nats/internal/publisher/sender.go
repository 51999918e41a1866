package publisher

import (
	"net"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
)

// pipeBytes is how much a pipe's sender collects before it writes. The server reads as much at once.
const pipeBytes = 64 << 10

// Wire is a message as it is sent. Its bytes are valid only during [Sender.Send].
type Wire struct {
	Subject             string
	Reply, Header, Body []byte
}

// Sender sends messages in order. Tests wrap it to lose or delay them.
type Sender interface {
	Send(w Wire) error
	// Flush sends what Send has kept back.
	Flush() error
}

// ConnSender sends through nats.go, which needs the headers as a map. It is for external servers.
type ConnSender struct{ Conn *nats.Conn }

// Send implements Sender.
func (s ConnSender) Send(w Wire) error {
	return s.Conn.PublishMsg(&nats.Msg{Subject: w.Subject, Reply: string(w.Reply), Header: message.ParseHeader(w.Header), Data: w.Body})
}

// Flush implements Sender. The connection flushes itself.
func (ConnSender) Flush() error { return nil }

// pipeSender writes the NATS protocol itself.
type pipeSender struct {
	pipe    net.Conn
	pending []byte
}

// NewPipeSender returns a sender for a connection that has logged in. Each write to the pipe has whole messages.
func NewPipeSender(pipe net.Conn) Sender { return &pipeSender{pipe: pipe} }

func (s *pipeSender) Send(w Wire) error {
	out := append(append(append(s.pending, "HPUB "...), w.Subject...), ' ')
	if len(w.Reply) > 0 {
		out = append(append(out, w.Reply...), ' ')
	}
	out = append(strconv.AppendInt(out, int64(len(w.Header)), 10), ' ')
	out = append(strconv.AppendInt(out, int64(len(w.Header)+len(w.Body)), 10), "\r\n"...)
	s.pending = append(append(append(out, w.Header...), w.Body...), "\r\n"...)
	if len(s.pending) < pipeBytes {
		return nil
	}
	return s.Flush()
}

func (s *pipeSender) Flush() (err error) {
	if len(s.pending) > 0 {
		_ = s.pipe.SetWriteDeadline(time.Now().Add(jsapi.PublishTimeout)) // fails only if the write does
		_, err = s.pipe.Write(s.pending)
	}
	s.pending = s.pending[:0]
	return err
}
