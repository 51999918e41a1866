package core

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/poll"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/sdk"
)

const (
	outageInterval = 100 * time.Millisecond // between two checks of a member that has no leader

	// A member that stops waits until its sessions have been idle for idleTime, but no longer than drainTime.
	idleTime  = 20 * time.Millisecond
	drainTime = time.Second
)

var _ sdk.OutageReporter = (*Node)(nil)

// AwaitOutage implements sdk.OutageReporter.
func (n *Node) AwaitOutage(ctx context.Context, known sdk.Outage) (sdk.Outage, error) {
	return n.leadership.outage.Await(ctx, func(now sdk.Outage) bool { return now != known })
}

// outages decides when the frontends of this member must send their clients away.
type outages struct {
	leadership *leadership // has the signal
	opener     *opener
	shortage   shortage
	log        log
}

// run keeps the signal up to date until ctx ends.
func (o outages) run(ctx context.Context) {
	for {
		changed := o.leadership.servingChanged.wait()
		outage := o.find()
		o.leadership.outage.Set(outage)
		if refusesReaders(outage) {
			o.opener.store.Update(func(*fsm.Machine) { o.opener.connections.endReaders(errors.Join(sdk.ErrSessionClosed, outage)) })
		}
		var again <-chan time.Time
		if outage != sdk.NoOutage || o.leadership.NotServing() != nil {
			again = time.After(outageInterval)
		}
		select {
		case <-changed:
		case <-again:
		case <-ctx.Done():
			return
		}
	}
}

// refusesReaders reports whether an outage also ends the sessions that only read.
func refusesReaders(outage sdk.Outage) bool { return outage != sdk.NoOutage && !outage.Leaderless() }

// find returns the present state.
func (o outages) find() sdk.Outage {
	if o.log.Trouble() == replica.Retired {
		return sdk.OutageRetired
	}
	if o.opener.isRemoved() {
		return sdk.OutageRemoved
	}
	if o.leadership.NotServing() == nil {
		return sdk.NoOutage
	}
	before, _ := o.leadership.outage.Current()
	switch log, trouble := o.log.Status(), o.log.Trouble(); {
	case errors.Is(log.NoLeader, membership.ErrRemoved):
		return sdk.OutageRemoved
	case isPause(trouble) && strings.HasSuffix(o.shortage.pauseReason(trouble, log), sdk.Paused):
		return sdk.OutagePaused
	case errors.Is(log.Halted, replica.ErrStateDiffers):
		return sdk.OutageRepairing
	case o.leadership.leaderless() < sdk.OutageDelay:
		return before
	case !o.leadership.hasServed.Load():
		return sdk.OutageStarting
	}
	return sdk.OutageCutOff
}

// drain signals that the member stops, and gives the frontends time to answer what they have read.
func (o outages) drain(ctx context.Context) {
	o.leadership.outage.Set(sdk.OutageStopping)
	busy := time.Now()
	poll.Until(ctx, drainTime, func() bool {
		if slices.ContainsFunc(o.opener.connections.list(), (*session.Served).Busy) {
			busy = time.Now()
		}
		return time.Since(busy) >= idleTime
	})
}
