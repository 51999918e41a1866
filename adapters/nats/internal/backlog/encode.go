package backlog

import (
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/sdk"
)

// stored is a message as the stream stores it.
type stored struct {
	subject      string
	header, body []byte
}

// size returns how many bytes a message counts in a stream on disk.
func (s stored) size() uint64 {
	const overhead = 34 // four lengths, the sequence number, the time and a checksum
	return uint64(overhead + len(s.subject) + len(s.header) + len(s.body))
}

// encoder builds messages. Each is valid until the next call.
type encoder struct {
	format  message.Format
	stamper publisher.Stamper
}

func newEncoder(format message.Format, signer message.Signer, sign bool) *encoder {
	format.Reuse = new(message.Message)
	return &encoder{format: format, stamper: publisher.Stamper{Signer: signer, Draft: !sign}}
}

func (e *encoder) change(txn *sdk.Transaction, index int, sequence uint64) stored {
	msg := e.format.Change(txn, index)
	if size, fits := e.format.Fits(msg); !fits {
		msg = e.format.SkippedChange(txn, index, size)
	}
	return e.stamp(msg, sequence)
}

func (e *encoder) gap(to int64, sequence uint64) stored {
	return e.stamp(e.format.Gap(0, to, false), sequence)
}

func (e *encoder) progress(zxid int64, sequence uint64) stored {
	return e.stamp(e.format.Progress(zxid), sequence)
}

func (e *encoder) stamp(msg *message.Message, sequence uint64) stored {
	return stored{msg.Subject, e.stamper.Header(msg, sequence), msg.Data}
}
