package health

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
)

// Timeout is the usual value of [Config.Timeout]. It is longer than the change to another publisher takes.
const Timeout = 10 * time.Second

// checksPerTimeout is how many checks in a row must find a fault.
const checksPerTimeout = 5

// Config says what a Monitor watches.
type Config struct {
	Source  Source
	Timeout time.Duration // how long a fault must last until it is reported
	Log     *slog.Logger
}

// Source reads the stream and the change log.
type Source interface {
	// Stream returns the state of the stream at its leader, and the end of what was published to it.
	Stream(ctx context.Context) (*jetstream.StreamInfo, publisher.End, error)
	// Waiting returns the first change that a stream with this end lacks. The result is zero if it lacks none.
	Waiting(ctx context.Context, end publisher.End) (publisher.Unpublished, error)
	// LocalCopy returns the last sequence number in this member's copy of the stream. It reports false if there is no such
	// copy, or if the NATS server is not embedded.
	LocalCopy() (last uint64, ok bool)
	// Servers returns the members whose embedded servers run and reach this one, itself included. It returns none outside a
	// cluster of embedded servers.
	Servers(ctx context.Context) []string
}

// Report holds the result of the latest check.
type Report struct {
	Zxid    int64                 // of the stream's last message, when the stream could last be read
	Waiting publisher.Unpublished // the first change that waits while the stream does not grow; zero if there is none
	Stalled error                 // why nothing is published; nil if all is well
	Copies  string                // which copies of the stream are behind or missing; "" if none is
}

// Monitor checks a stream at intervals. The zero Monitor is ready for use, and any goroutine may call Report.
type Monitor struct{ report atomic.Pointer[Report] }

// Report returns the latest result. It is zero while the monitor does not run.
func (m *Monitor) Report() Report {
	if r := m.report.Load(); r != nil {
		return *r
	}
	return Report{}
}

// Start runs the checks until ctx ends or stop is called.
func (m *Monitor) Start(ctx context.Context, c Config) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() { // ends with ctx
		defer close(done)
		defer m.report.Store(nil)
		checker := checker{Config: c}
		tick := time.NewTicker(c.Timeout / checksPerTimeout)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			}
			if report := checker.check(ctx); ctx.Err() == nil {
				logChange(c.Log, m.Report(), report)
				m.report.Store(&report)
			}
		}
	}()
	return func() { cancel(); <-done }
}

// logChange logs the start and the end of each fault.
func logChange(log *slog.Logger, before, now Report) {
	switch {
	case before.Stalled == nil && now.Stalled != nil:
		log.Warn("no changes reach the NATS stream", "error", now.Stalled)
	case before.Stalled != nil && now.Stalled == nil:
		log.Info("changes reach the NATS stream again")
	}
	switch {
	case before.Copies == "" && now.Copies != "":
		log.Warn("a copy of the NATS stream is behind", "reason", now.Copies)
	case before.Copies != "" && now.Copies == "" && now.Stalled == nil:
		log.Info("all copies of the NATS stream have caught up")
	}
}

// checker remembers the earlier checks. One goroutine uses it.
type checker struct {
	Config
	end        publisher.End
	waiting    publisher.Unpublished
	unreadable duration // of failures to read the stream
	stalled    duration // of a change that waits while the stream does not grow
	copies     copies
}

// check reads the stream once, and reports the faults that have lasted for the timeout.
func (c *checker) check(ctx context.Context) (r Report) {
	info, end, err := c.Source.Stream(ctx)
	if err == nil && end != c.end {
		c.end, c.waiting = end, publisher.Unpublished{}
	} else if c.waiting.Zxid == 0 {
		c.waiting, _ = c.Source.Waiting(ctx, c.end) // without the change log nothing is known to wait
	}
	r.Zxid, r.Waiting = c.end.Position.Zxid, c.waiting
	if waited := c.stalled.update(c.waiting.Zxid != 0); waited >= c.Timeout {
		r.Stalled = fmt.Errorf("nothing is published: the stream has not grown for %v, and lacks zxid %#x", waited.Round(time.Second), c.waiting.Zxid)
	}
	if c.unreadable.update(err != nil) >= c.Timeout {
		r.Stalled = fmt.Errorf("the stream cannot be read: %w", err)
	}
	if err == nil {
		local, ok := c.Source.LocalCopy()
		c.copies.update(info, local, ok, c.Source.Servers(ctx))
	}
	r.Copies = c.copies.behind(c.Timeout)
	return r
}

// duration measures how long a condition has held without a break.
type duration struct{ since time.Time }

// update records whether the condition holds now, and returns for how long it has.
func (d *duration) update(holds bool) time.Duration {
	switch {
	case !holds:
		d.since = time.Time{}
		return 0
	case d.since.IsZero():
		d.since = time.Now()
	}
	return time.Since(d.since)
}
