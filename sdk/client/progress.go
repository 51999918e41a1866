package client

import (
	"context"
	"io"
	"sync"
	"time"
)

// progress records when a server has last sent a reply, or a part of a long frame. An event does not count: it does not
// confirm the session, and it also arrives over a link that works in one direction.
type progress struct {
	source  io.Reader
	partial bool // a frame has begun to arrive; only for the goroutine that reads

	mu      sync.Mutex // guards the fields below
	at      time.Time
	latency time.Duration      // of the last reply
	notify  context.CancelFunc // ends the context of whileSilent; may be nil
}

// Read implements io.Reader.
func (p *progress) Read(b []byte) (int, error) {
	n, err := p.source.Read(b)
	if n > 0 && p.partial {
		p.mu.Lock()
		p.advance()
		p.mu.Unlock()
	}
	p.partial = true
	return n, err
}

// endFrame notes that a frame is complete.
func (p *progress) endFrame() { p.partial = false }

// replied notes the reply to a request that was sent at a time.
func (p *progress) replied(sent time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.advance()
	p.latency = p.at.Sub(sent)
}

// advance ends the silence. The caller holds mu.
func (p *progress) advance() {
	p.at = time.Now()
	if p.notify != nil {
		p.notify()
		p.notify = nil
	}
}

// last returns the time of the last progress, and the latency of the last reply.
func (p *progress) last() (time.Time, time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.at, p.latency
}

// whileSilent returns a context that ends at the next progress. Only one such context may be in use at a time.
func (p *progress) whileSilent(ctx context.Context) (context.Context, context.CancelFunc) {
	p.mu.Lock()
	defer p.mu.Unlock()
	ctx, p.notify = context.WithCancel(ctx)
	return ctx, p.notify
}
