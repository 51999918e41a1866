package sdk

import (
	"context"
	"errors"
	"sync"
	"time"
)

// An Outage is a state in which a member cannot serve, so that its frontends must send their clients to the other members.
// An ordinary election is none. Later releases may add values. As an error, an outage wraps [ErrNotServing].
type Outage string

// The outages.
const (
	NoOutage        Outage = ""
	OutageStarting  Outage = "starting"  // the member has not caught up since its start, which was OutageDelay ago or more
	OutageCutOff    Outage = "cut off"   // it has had no leader for OutageDelay, for none of the reasons below
	OutagePaused    Outage = "paused"    // it lacks disk space or memory, and its frontends should stop using both
	OutageRepairing Outage = "repairing" // its data differs from that of the others, and it copies the leader's
	OutageRemoved   Outage = "removed"   // it is no member any more; open sessions work for some seconds
	OutageRetired   Outage = "retired"   // a rescue has replaced its cluster for good: frontends must not serve their copies either
	OutageStopping  Outage = "stopping"  // sessions still work, so that frontends can answer the requests that they have read
)

// OutageDelay is how long a member is without a leader before that is an outage.
const OutageDelay = 3 * time.Second

// Error returns a sentence for a client.
func (o Outage) Error() string { return "this member is " + string(o) + ": use another one" }

// Unwrap returns ErrNotServing.
func (o Outage) Unwrap() error { return ErrNotServing }

// Leaderless reports whether the member lacks only a leader. The others may have none either, so it still answers
// clients that ask for reads of old data. A member that is starting answers only read-only sessions.
func (o Outage) Leaderless() bool { return o == OutageStarting || o == OutageCutOff }

// An OutageSignal passes the state of a member to any number of goroutines. The zero value has no outage.
type OutageSignal struct {
	mu     sync.Mutex // guards the fields below
	outage Outage
	period context.Context // ends with that state, and has the next one as its cause; nil until somebody needs it
	end    context.CancelCauseFunc
}

// Follow keeps the signal in the state of a host. When ctx ends or the host is gone, it sets OutageStopping and returns.
func (s *OutageSignal) Follow(ctx context.Context, host Host) {
	defer s.Set(OutageStopping)
	for known, _ := s.Current(); ; s.Set(known) {
		var err error
		known, err = host.AwaitOutage(ctx, known)
		if errors.Join(err, ctx.Err()) != nil {
			return
		}
	}
}

// Set changes the state. OutageStopping is final.
func (s *OutageSignal) Set(outage Outage) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.outage == outage || s.outage == OutageStopping {
		return
	}
	if s.period != nil {
		s.end(outage)
	}
	s.outage, s.period = outage, nil
}

func (s *OutageSignal) state() (Outage, context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.period == nil {
		s.period, s.end = context.WithCancelCause(context.Background())
	}
	return s.outage, s.period
}

// Current returns the state, and a channel that is closed when it changes.
func (s *OutageSignal) Current() (_ Outage, changed <-chan struct{}) {
	outage, period := s.state()
	return outage, period.Done()
}

// Await returns the first state that is wanted. It fails if it has to wait and ctx ends.
func (s *OutageSignal) Await(ctx context.Context, wanted func(Outage) bool) (Outage, error) {
	for {
		err := ctx.Err()
		outage, changed := s.Current()
		if wanted(outage) {
			return outage, nil
		} else if err != nil {
			return outage, err
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// WhileServing returns a context for a client's connection, stream or wait. It ends with ctx, or with the present or next
// outage, which is then its cause.
func (s *OutageSignal) WhileServing(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	outage, period := s.state()
	if outage != NoOutage {
		cancel(outage)
	}
	forget := context.AfterFunc(period, func() { cancel(context.Cause(period)) })
	return ctx, func() {
		forget()
		cancel(nil)
	}
}
