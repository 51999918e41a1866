package publisher

import (
	"strconv"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
)

// Stamper completes the headers of messages for their places in a stream. One goroutine uses it.
type Stamper struct {
	Signer message.Signer
	Draft  bool // leave the signature blank, which is quicker if only the size matters
	salt   string
	salted bool // append the salt to each id, so that other programs cannot use an id first

	id, lines, block []byte // of the last message
}

// Header returns the headers of the message that will get the given sequence number, with its id, its signature and the
// number that it expects. The next call overwrites the result.
func (s *Stamper) Header(msg *message.Message, sequence uint64) []byte {
	return s.header(msg, sequence, false)
}

// header implements Header. If linked is true, the message also expects the id of the message before.
func (s *Stamper) header(msg *message.Message, sequence uint64, linked bool) []byte {
	var digits [20]byte
	s.lines = message.AppendLine(s.lines[:0], jetstream.ExpectedLastSeqHeader, strconv.AppendUint(digits[:0], sequence-1, 10))
	if linked {
		s.lines = message.AppendLine(s.lines, jetstream.ExpectedLastMsgIDHeader, s.id)
	}
	if s.Draft {
		s.lines = message.AppendLine(s.lines, message.HeaderSignature, message.BlankSignature)
	} else {
		s.lines = s.Signer.AppendSignature(s.lines, sequence, msg)
	}
	if s.id = append(s.id[:0], msg.ID()...); len(s.id) == 0 {
		s.id = strconv.AppendUint(s.id, sequence, 10)
	}
	if s.salted || len(msg.ID()) == 0 {
		s.id = append(append(s.id, '-'), s.salt...)
	}
	s.block = msg.AppendHeader(s.block[:0], s.id, s.lines)
	return s.block
}
