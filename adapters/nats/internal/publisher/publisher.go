package publisher

import (
	"log/slog"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// ProgressInterval is the usual value of [Config.ProgressInterval]. It is shorter than the time for which the change log is
// kept, so that a filter that matches nothing for a day causes no gap after a restart.
const ProgressInterval = 10 * time.Minute

// Config says what an attempt publishes.
type Config struct {
	Host      sdk.Host
	Filter    Filter
	Format    message.Format // the publisher sets MaxPayload
	Snapshots bool           // publish a snapshot after a gap

	// ProgressInterval is how long no change may pass the filter before the publisher sends a progress marker.
	ProgressInterval time.Duration

	Subjects *SubjectBudget // the memory that the different subjects of an embedded stream may take; nil for no limit
	WasCut   func() bool    // reports whether a repair has lately removed messages from the stream; may be nil

	Login *Login // nil unless the host shows the tree as one login sees it

	Ready func() // is called whenever the publisher starts to follow the change log
	Log   *slog.Logger

	// GainOf returns the only nodes that the mark of a stream asks for, or nil for all nodes. It may be nil.
	GainOf func(jetstream.StreamConfig) Gain
}

func (c Config) wasCut() bool { return c.WasCut != nil && c.WasCut() }

// Publisher holds the state that outlives an attempt. The zero Publisher is ready for use. Any goroutine may call Stats, and
// one goroutine at a time may call the other methods.
type Publisher struct {
	counters      counters
	laggards      laggards
	resumed       resumed
	plainPosition *message.Position // what a plain NATS server has received; nil before the first message
	lastWarning   time.Time         // when the log last warned of foreign messages
	warnUnlinked  sync.Once
}

// StandBy records that another server publishes now. If this one takes over again on plain NATS, it starts with the changes
// of that moment, and does not repeat what the other has published.
func (p *Publisher) StandBy() { p.plainPosition = nil }

// newFollower starts an attempt. The caller sets the follower's sink and position.
func (p *Publisher) newFollower(c Config, maxPayload int) *follower {
	p.counters.startAttempt()
	c.Format.MaxPayload = maxPayload
	return &follower{Config: c, counters: &p.counters, lastSent: time.Now()}
}
