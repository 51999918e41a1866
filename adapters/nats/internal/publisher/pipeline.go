package publisher

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"sync"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
)

// The window limits what is in flight. A message that is larger than windowBytes is sent alone.
const (
	windowMessages = 1024
	windowBytes    = 16 << 20
)

const saltLength = 8

// errDuplicateID means that the stream already has another message with this id, so the server has dropped the new one.
var errDuplicateID = errors.New("another message has its id")

// AsyncSender is the part of a JetStream client that sends messages. Tests wrap it to lose or delay them.
type AsyncSender interface {
	PublishMsgAsync(msg *nats.Msg, opts ...jetstream.PublishOpt) (jetstream.PubAckFuture, error)
}

// pipelineConfig says where and how a pipeline appends its messages.
type pipelineConfig struct {
	sender AsyncSender
	signer message.Signer
	salted bool   // append the salt to each id, so that other programs cannot use an id first
	last   uint64 // the sequence number of the stream's last message; the pipeline advances it with each message

	// skipForeign returns the end of the stream after the foreign messages that follow last.
	skipForeign func(last uint64) (uint64, error)
}

// pipeline is the sink for a stream. It sends messages without waiting, and the server stores each one only directly after
// its predecessor. One goroutine publishes. A second one collects the acknowledgements, and ends with close.
type pipeline struct {
	pipelineConfig
	counters *counters
	fail     context.CancelCauseFunc
	salt     string
	lastID   string // of the last message that was sent; empty before the first

	inFlight  chan pending
	collected chan struct{} // closed when collect has returned
	stored    int           // the acknowledged messages; may be read after close

	mu       sync.Mutex // guards bytes
	released sync.Cond  // signals that bytes has decreased
	bytes    int        // the size of the bodies in flight
}

var _ sink = (*pipeline)(nil)

// pending is a message that the server has not answered yet.
type pending struct {
	ack      jetstream.PubAckFuture
	sequence uint64 // the sequence number that it must get
	size     int
	commit   commit
}

// newPipeline starts a pipeline. It calls fail when a message was not stored at its sequence number. No later message is
// stored then.
func newPipeline(c pipelineConfig, counters *counters, fail context.CancelCauseFunc) *pipeline {
	p := &pipeline{
		pipelineConfig: c, counters: counters, fail: fail, salt: rand.Text()[:saltLength],
		inFlight: make(chan pending, windowMessages), collected: make(chan struct{}),
	}
	p.released.L = &p.mu
	go p.collect()
	return p
}

// publish sends a message. It waits while the window is full. That wait ends, because each message is answered or times out
// within jsapi.PublishTimeout.
func (p *pipeline) publish(msg *nats.Msg, at commit) error {
	if p.lastID == "" { // foreign messages may have arrived during the wait for the first change
		last, err := p.skipForeign(p.last)
		if err != nil {
			return err
		}
		p.last = last
	}
	size := len(msg.Data)
	p.reserve(size)
	p.chain(msg.Header)
	ack, err := p.sender.PublishMsgAsync(msg, jetstream.WithRetryAttempts(0)) // a retry would change the order
	if err != nil {
		return fmt.Errorf("publish: %w", err)
	}
	p.last++
	p.counters.sent.Add(1)
	p.inFlight <- pending{ack: ack, sequence: p.last, size: size, commit: at}
	return nil
}

// chain sets the headers that make the server store the message directly after its predecessor or not at all, and signs it.
// The expected sequence number is not enough: if a foreign message took the predecessor's number, this message would still
// find the number that it expects. So it also expects the predecessor's id.
func (p *pipeline) chain(header nats.Header) {
	header.Set(jetstream.ExpectedLastSeqHeader, strconv.FormatUint(p.last, 10))
	if p.lastID != "" {
		header.Set(jetstream.ExpectedLastMsgIDHeader, p.lastID)
	}
	switch p.lastID = header.Get(message.HeaderID); {
	case p.lastID == "":
		p.lastID = p.salt + "-" + strconv.FormatUint(p.last+1, 10)
	case p.salted:
		p.lastID += "-" + p.salt
	}
	header.Set(message.HeaderID, p.lastID)
	header.Set(message.HeaderSignature, p.signer.Sign(p.last+1, header))
}

// checkpoint does nothing, because the stream itself records the position.
func (p *pipeline) checkpoint(context.Context, message.Position) error { return nil }

// close waits until all messages in flight are answered.
func (p *pipeline) close() {
	close(p.inFlight)
	<-p.collected
}

func (p *pipeline) collect() {
	defer close(p.collected)
	for m := range p.inFlight {
		if err := m.await(); err != nil {
			p.fail(err)
		} else {
			p.stored++
			p.counters.ack(m.commit)
		}
		p.release(m.size)
	}
}

// await waits for the server's answer, and returns nil if the message was stored at its sequence number.
func (m pending) await() error {
	select {
	case ack := <-m.ack.Ok():
		switch {
		case ack.Sequence == m.sequence:
			return nil
		case ack.Duplicate:
			return fmt.Errorf("message %d: %w, message %d", m.sequence, errDuplicateID, ack.Sequence)
		default:
			return fmt.Errorf("the message was stored with the sequence number %d, and not %d", ack.Sequence, m.sequence)
		}
	case err := <-m.ack.Err():
		return fmt.Errorf("message %d: %w", m.sequence, err)
	}
}

func (p *pipeline) reserve(size int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.bytes > 0 && p.bytes+size > windowBytes {
		p.released.Wait()
	}
	p.bytes += size
}

func (p *pipeline) release(size int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.bytes -= size
	p.released.Signal()
}
