package publisher

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
)

const saltLength = 8

// errDuplicateID means that the stream already has another message with this id, so the server has dropped the new one.
var errDuplicateID = errors.New("another message has its id")

// linkage says how the server learns to reject the rest of a batch after one of its messages was lost or rejected. The
// expected sequence number is not enough: another program's message may take the lost one's number.
type linkage int

const (
	// byFastBatch uses the fast batch publishing of nats-server 2.14, where the first failure ends the batch.
	byFastBatch linkage = iota
	// byMessageID lets each message expect the id of its predecessor. Only a stream without replicas can do that: every
	// replica checks the id again, and one that has caught up from a snapshot does not know it, and breaks.
	byMessageID
	// unlinked sends one message at a time.
	unlinked
)

func linkageOf(stream jetstream.StreamConfig) linkage {
	switch {
	case stream.AllowBatchPublish:
		return byFastBatch
	case stream.Replicas <= 1:
		return byMessageID
	}
	return unlinked
}

// appender appends messages to a stream, so that the server stores each directly after its predecessor or not at all. One
// goroutine uses it.
type appender struct {
	sender  Sender
	answers *nats.Subscription // to everything below inbox
	inbox   string
	timeout time.Duration // for the answer to a batch
	linkage linkage
	stamper Stamper
	term    Term   // may be nil
	quiet   string // replaces the prefix of a subject that plain subscribers must not hear; "" if the stream has none
	prefix  string
	last    uint64 // the sequence number of the stream's last message
	started bool   // a message was stored

	// skipForeign returns the end of the stream after the foreign messages that follow last.
	skipForeign func(last uint64) (uint64, error)
}

// newAppender returns an appender for a stream that ends with the sequence number last. The caller must close it.
func newAppender(t Target, last uint64, skipForeign func(uint64) (uint64, error)) (*appender, error) {
	a := &appender{
		sender: t.Sender, inbox: t.Conn.NewInbox(), linkage: linkageOf(t.Stream.CachedInfo().Config), timeout: jsapi.PublishTimeout,
		stamper: Stamper{Signer: t.Signer, salt: rand.Text()[:saltLength] + serverMark(t), salted: t.Shared},
		last:    last, skipForeign: skipForeign,
	}
	a.term = t.Term
	a.quiet, a.prefix = quietPrefixOf(t.Stream.CachedInfo().Config)
	var err error
	if a.answers, err = t.Conn.SubscribeSync(a.inbox + ".>"); err != nil {
		return nil, fmt.Errorf("subscribe to the answers of the stream: %w", err)
	}
	return a, nil
}

func (a *appender) close() { _ = a.answers.Unsubscribe() } // fails only if the connection is closed

// append stores the first messages of a list, at least one, and returns how many. It sends them together, and waits for one
// answer. The very first message goes alone, because only its own answer tells why a message is rejected.
func (a *appender) append(messages []*message.Message) (stored int, err error) {
	// Foreign messages may have arrived during the wait for the first change. Asking for them also makes sure that the server
	// has the subscription to the answers, which the sender's connection could overtake.
	if !a.started {
		if a.last, err = a.skipForeign(a.last); err != nil {
			return 0, err
		}
	}
	if !a.started || a.linkage == unlinked {
		messages = messages[:1]
	}
	heard, err := a.announce(messages)
	if err != nil {
		return 0, err
	}
	if err := a.send(messages, heard); err != nil {
		return 0, fmt.Errorf("publish: %w", err)
	}
	want := a.last + uint64(len(messages))
	if err := a.await(want, len(messages)); err != nil {
		return 0, fmt.Errorf("message %d: %w", want, err)
	}
	a.last, a.started = want, true
	return len(messages), nil
}

// The reply subject of a message in a fast batch is PREFIX.ID.FLOW.GAP.NUMBER.OPERATION.$FI.
const (
	fastBatchMode   = ".65535.fail." // send as few intermediate answers as possible, and end the batch at the first failure
	fastBatchStart  = ".0.$FI"
	fastBatchAppend = ".1.$FI"
	fastBatchCommit = ".2.$FI"
)

// announce returns how many of the first messages plain subscribers may have heard, and announces the others.
func (a *appender) announce(messages []*message.Message) (heard int, err error) {
	if a.term == nil {
		return 0, nil
	}
	for a.quiet != "" && heard < len(messages) && (messages[heard].Quiet || a.term.Heard(messages[heard])) {
		heard++
	}
	if heard < len(messages) {
		err = a.term.Announce(messages[len(messages)-1].At)
	}
	return heard, err
}

// send sends a batch, of which the first messages are quiet. It ties each message to the one before, and asks for an
// answer to the last.
func (a *appender) send(messages []*message.Message, quiet int) error {
	reply := []byte(a.inbox + "." + a.stamper.salt + strconv.FormatUint(a.last, 10)) // its last token is the id of a fast batch
	prefix, fast := len(reply), a.linkage == byFastBatch && len(messages) > 1
	for i, msg := range messages {
		last := i == len(messages)-1
		w := Wire{Subject: msg.Subject, Header: a.stamper.header(msg, a.last+uint64(i)+1, i > 0 && !fast), Body: msg.Data}
		if i < quiet {
			w.Subject = a.quiet + strings.TrimPrefix(msg.Subject, a.prefix)
		}
		if fast {
			operation := fastBatchAppend
			if i == 0 {
				operation = fastBatchStart
			} else if last {
				operation = fastBatchCommit
			}
			reply = append(strconv.AppendInt(append(reply[:prefix], fastBatchMode...), int64(i+1), 10), operation...)
		}
		if fast || last {
			w.Reply = reply
		}
		if err := a.sender.Send(w); err != nil {
			return err
		}
	}
	return a.sender.Flush()
}

// answer is what the server says about a batch.
type answer struct {
	Type      string              `json:"type"` // of an intermediate answer to a fast batch: ack, gap or err
	Error     *jetstream.APIError `json:"error"`
	Sequence  uint64              `json:"seq"`
	Duplicate bool                `json:"duplicate"`
	Count     int                 `json:"count"` // the messages of a fast batch that the server has taken
}

// await waits for the answer to a batch of count messages, and returns nil if the last one has the sequence number want.
func (a *appender) await(want uint64, count int) error {
	life := context.Background()
	if a.term != nil {
		life = a.term.Life()
	}
	ctx, cancel := context.WithTimeoutCause(life, a.timeout, nats.ErrTimeout)
	defer cancel()
	for {
		reply, err := a.answers.NextMsgWithContext(ctx)
		if err != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
		var got answer
		if err := json.Unmarshal(reply.Data, &got); err != nil {
			return fmt.Errorf("the answer of the stream: %w", err)
		}
		switch {
		case got.Error != nil:
			return got.Error
		case got.Type == "ack":
		case got.Type != "", got.Count != 0 && got.Count != count:
			return errors.New("the server has not received all messages before it")
		case got.Sequence == want:
			return nil
		case got.Duplicate:
			return fmt.Errorf("%w, message %d", errDuplicateID, got.Sequence)
		default:
			return fmt.Errorf("it was stored with the sequence number %d", got.Sequence)
		}
	}
}
