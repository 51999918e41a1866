package publisher

import (
	"context"
	"sync"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
)

// A batch has at most so many messages. It ends with the message that takes it beyond so many bytes.
const (
	batchMessages = 1024
	batchBytes    = 4 << 20
)

// pipeline is the sink for a stream. The follower fills one batch while a second goroutine stores the one before. That
// goroutine ends with close.
type pipeline struct {
	appender *appender
	counters *counters
	fail     context.CancelCauseFunc
	done     chan struct{} // closed when store has returned
	stored   int           // the acknowledged messages; may be read after close

	mu      sync.Mutex // guards the fields below
	changed sync.Cond
	next    batch
	ready   bool  // store may take next
	closed  bool  // the follower adds nothing more
	err     error // why store has ended
}

var _ sink = (*pipeline)(nil)

// batch is a list of messages in the order of the stream.
type batch struct {
	messages []*message.Message
	bytes    int
}

func (b *batch) full() bool { return len(b.messages) >= batchMessages || b.bytes >= batchBytes }

// newPipeline starts a pipeline. It calls fail when a message was not stored. No later message is stored then.
func newPipeline(a *appender, counters *counters, fail context.CancelCauseFunc) *pipeline {
	p := &pipeline{appender: a, counters: counters, fail: fail, done: make(chan struct{})}
	p.changed.L = &p.mu
	go p.store()
	return p
}

// publish adds a message to the next batch. It waits while that is full. The wait ends, because the batch before is
// answered or times out.
func (p *pipeline) publish(msg *message.Message) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.next.full() && p.err == nil {
		p.ready = true
		p.changed.Broadcast()
		p.changed.Wait()
	}
	if p.err != nil {
		return p.err
	}
	p.next.messages = append(p.next.messages, msg)
	p.next.bytes += len(msg.Data)
	p.counters.sent.Add(1)
	return nil
}

// checkpoint lets the next batch go as soon as the one before is stored. The stream itself records the position.
func (p *pipeline) checkpoint(context.Context, message.Position) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ready = len(p.next.messages) > 0
	p.changed.Broadcast()
	return p.err
}

// close stores the remaining messages, and waits for the answer.
func (p *pipeline) close() {
	p.mu.Lock()
	p.closed = true
	p.changed.Broadcast()
	p.mu.Unlock()
	<-p.done
}

// store stores one batch after the other, until one fails or the pipeline is closed.
func (p *pipeline) store() {
	defer close(p.done)
	for b := p.take(batch{}); len(b.messages) > 0; b = p.take(b) {
		for from := 0; from < len(b.messages); {
			n, err := p.appender.append(b.messages[from:])
			if err != nil {
				p.stop(err)
				return
			}
			for _, msg := range b.messages[from : from+n] {
				p.counters.ack(commit{msg.At.Zxid, msg.Time})
			}
			p.stored += n
			from += n
		}
	}
}

// take waits for the next batch, and reuses the memory of a stored one. The result is empty after close.
func (p *pipeline) take(stored batch) batch {
	clear(stored.messages)
	p.mu.Lock()
	defer p.mu.Unlock()
	for !p.ready && !p.closed {
		p.changed.Wait()
	}
	taken := p.next
	p.next, p.ready = batch{messages: stored.messages[:0]}, false
	p.changed.Broadcast()
	return taken
}

func (p *pipeline) stop(err error) {
	p.fail(err)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.err = err
	p.changed.Broadcast()
}
