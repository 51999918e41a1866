package publisher

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// The limits of a direct batch. They are large, because the announcement of each batch wakes all members.
const (
	directTransactions = 1024
	directBytes        = 512 << 10
)

// unstorable is the sequence number of a direct message, which no stream reaches. So a stream that another member has just
// created refuses the message, and has each change only from its own publisher.
const unstorable = 1 << 53

// Direct describes the plain subscribers of an embedded server whose stream rests.
type Direct struct {
	After      message.Position // where to continue
	Sender     Sender
	Signer     message.Signer
	MaxPayload int
	Interest   func(subject string) bool // reports whether a client of any member subscribes to a subject

	// Announce returns nil if the subscribers may get the messages up to a position. Empty says that they want none of them.
	Announce func(at message.Position, empty bool) error
}

// RunDirect publishes the changes that a client subscribes to, without a stream, until ctx ends or something fails. It sends
// all that it has announced, even if ctx ends.
func (p *Publisher) RunDirect(ctx context.Context, c Config, d Direct) error {
	f := p.newFollower(c, d.MaxPayload)
	f.sink = &directSink{Direct: d, counters: &p.counters, stamper: Stamper{Signer: d.Signer}}
	f.position, f.interest, f.batch = d.After, d.Interest, directTransactions
	err := f.run(ctx)
	return cmp.Or(context.Cause(ctx), err)
}

// isWanted reports whether the message of a change, or the marker that may replace it, would reach a client.
func (f *follower) isWanted(c *sdk.Change) bool {
	return f.interest == nil || f.interest(f.Format.ChangeSubject(c)) || f.interest(f.Format.SkippedSubject())
}

// directSink sends messages in batches, and announces each batch first.
type directSink struct {
	Direct
	counters *counters
	batch    []*message.Message
	bytes    int     // of batch
	stamper  Stamper // gives the messages the same headers as in a stream
}

func (s *directSink) publish(msg *message.Message) error {
	s.batch, s.bytes = append(s.batch, msg), s.bytes+msg.Bytes()
	if s.bytes < directBytes {
		return nil
	}
	return s.flush(msg.At)
}

func (s *directSink) checkpoint(_ context.Context, at message.Position) error { return s.flush(at) }

// flush sends the batch, which ends at a position.
func (s *directSink) flush(at message.Position) error {
	if err := s.Announce(at, len(s.batch) == 0); err != nil {
		return err
	}
	for _, msg := range s.batch {
		if len(msg.ID()) == 0 { // the sequence number cannot make its id unique
			s.stamper.salt = rand.Text()[:saltLength]
		}
		header := s.stamper.Header(msg, unstorable)
		if err := s.Sender.Send(Wire{Subject: msg.Subject, Header: header, Body: msg.Data}); err != nil {
			return fmt.Errorf("publish: %w", err)
		}
		s.counters.sent.Add(1)
		s.counters.ack(commit{msg.At.Zxid, msg.Time})
	}
	if len(s.batch) == 0 { // the time of the last message no longer shows the lag
		s.counters.time.Store(0)
	}
	s.counters.zxid.Store(at.Zxid)
	clear(s.batch)
	s.batch, s.bytes = s.batch[:0], 0
	return s.Sender.Flush()
}
