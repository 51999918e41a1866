// Package grace delays the expiry of sessions and leases while a member turns away clients that reconnect.
//
// A member cannot know whom it turns away, because it does so before the handshake. So it tells the leader, which then gives
// every session and lease up to [Max] beyond its time. That counts from each one's own end, so a crowd that never leaves
// cannot keep a dead client's lock for longer. A later expiry never gives a lock twice.
//
// Overload alone delays nothing, because failovers of applications wait for leases. The delay needs a disruption within the
// last [Max]: an election, the loss of a follower, or many resumed sessions, as after the restart of a proxy.
//
// [Keeper.Run] is the only goroutine.
package grace

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/replica/question"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// Max is the most that a session or a lease gets beyond its time.
const Max = time.Minute

const (
	returnTime = 5 * time.Second // for a client that was turned away to try again
	askTimeout = 2 * time.Second // both members may lack processor time

	// A disruption that the members cannot see shows as this many resumed sessions within returnTime. Even an overloaded
	// member admits more connections in that time.
	manyResumed = 50
)

// Keeper tells the leader that this member is crowded, and knows on the leader whether any member is.
type Keeper struct {
	LastCrowded func() time.Time // when this member last turned a client away; nil: it never does
	Leader      func() string    // returns the leader's id, or ""
	Followers   func() int       // returns how many followers answer this member, if it leads
	Peers       question.Transport
	ID          string
	Tick        time.Duration

	told      atomic.Pointer[time.Time] // when a member last said that it is crowded
	disrupted atomic.Pointer[time.Time] // when clients last had to reconnect

	// The lock of the replicated state guards these.
	resumed      int
	resumedSince time.Time
}

// NoteDisruption records an event that makes clients reconnect.
func (k *Keeper) NoteDisruption() { k.disrupted.Store(new(time.Now())) }

// NoteResumed counts a session that any member has resumed. The caller holds the state.
func (k *Keeper) NoteResumed() {
	if time.Since(k.resumedSince) > returnTime {
		k.resumed, k.resumedSince = 0, time.Now()
	}
	k.resumed++
	if k.resumed == manyResumed {
		k.NoteDisruption()
	}
}

func (k *Keeper) clientsReconnect() bool {
	disrupted := k.disrupted.Load()
	return disrupted != nil && time.Since(*disrupted) < Max
}

// Current returns how long after its time the leader ends a session or a lease now.
func (k *Keeper) Current() time.Duration {
	if !k.clientsReconnect() {
		return 0
	}
	told := k.told.Load()
	if told != nil && time.Since(*told) < returnTime || k.LastCrowded != nil && time.Since(k.LastCrowded()) < returnTime {
		return Max
	}
	return 0
}

// Answer handles question.Crowded, which has no body and no answer.
func (k *Keeper) Answer(context.Context, []byte) ([]byte, error) {
	k.told.Store(new(time.Now()))
	return nil, nil
}

// Run tells the leader of each tick in which this member was crowded, and notes lost followers, until ctx ends.
func (k *Keeper) Run(ctx context.Context) {
	if k.LastCrowded == nil {
		return
	}
	ticker := time.NewTimer(sleep.ToNext(k.Tick))
	defer ticker.Stop()
	var reported time.Time
	var followers int
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			ticker.Reset(sleep.ToNext(k.Tick))
		}
		before := followers
		followers = k.Followers()
		if followers < before {
			k.NoteDisruption()
		}
		last := k.LastCrowded()
		if last.After(reported) && time.Since(last) < returnTime && k.tell(ctx) {
			reported = last
		}
	}
}

// tell reports whether another member leads, and has got the message.
func (k *Keeper) tell(ctx context.Context) bool {
	leader := k.Leader()
	if leader == "" || leader == k.ID {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	_, err := k.Peers.Call(ctx, leader, question.Crowded, nil)
	return err == nil
}
