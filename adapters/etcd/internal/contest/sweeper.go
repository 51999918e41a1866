package contest

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd/internal/auth"
	"github.com/grove-coordination/grove/sdk"
)

const (
	// returnTime is how long after an outage clients have to repeat their requests. No other member may have served meanwhile.
	returnTime = 5 * time.Second
	// closeTime is how long the sweeper may delay a stop.
	closeTime = 2 * claimTime
	// sweepTries limits the attempts to withdraw one key.
	sweepTries = 3
)

// Sweeper withdraws the keys of the waiters that this member has sent away, when it can write again or before it stops. It
// has a goroutine for each key, which Close ends.
type Sweeper struct {
	outages *sdk.OutageSignal
	life    context.Context
	end     context.CancelFunc
	running sync.WaitGroup
}

// NewSweeper returns a sweeper that works until ctx ends. It must be closed.
func NewSweeper(ctx context.Context, outages *sdk.OutageSignal) *Sweeper {
	life, end := context.WithCancel(ctx)
	return &Sweeper{outages: outages, life: life, end: end}
}

// Close waits briefly for the remaining work, and ends it. All calls must have returned.
func (s *Sweeper) Close() {
	defer s.end()
	limit := time.AfterFunc(closeTime, s.end)
	defer limit.Stop()
	s.running.Wait()
}

// add calls withdraw later, with the login of the call in ctx.
func (s *Sweeper) add(ctx context.Context, withdraw func(context.Context) error) {
	release := auth.CallerOf(ctx).Retain()
	s.running.Go(func() {
		defer release()
		ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
		defer cancel()
		forget := context.AfterFunc(s.life, cancel)
		defer forget()
		for range sweepTries {
			err := s.awaitTurn()
			if err == nil {
				err = withdraw(ctx)
			}
			if status.Code(err) != codes.Unavailable {
				return
			}
		}
	})
}

// awaitTurn waits until the member has served for returnTime, or stops.
func (s *Sweeper) awaitTurn() error {
	for s.life.Err() == nil {
		var served <-chan time.Time
		outage, changed := s.outages.Current()
		switch outage {
		case sdk.OutageStopping:
			return nil
		case sdk.NoOutage:
			served = time.After(returnTime)
		}
		select {
		case <-served:
			return nil
		case <-changed:
		case <-s.life.Done():
		}
	}
	return s.life.Err()
}
