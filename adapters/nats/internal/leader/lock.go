package leader

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

// lockSuffix follows the id of a leader in the node of the lock. Members of earlier releases write only their id.
const lockSuffix = " (stream leader)"

// lockTimeout is how long a new leader waits to learn who has the lock.
const lockTimeout = 25 * time.Millisecond

// keepLock competes for the lock until the term ends. It returns once no member of an earlier release is known to have the
// lock, and ends the term if one gets it later.
func (t *Term) keepLock(ctx context.Context) error {
	rivals := make(chan string) // gets the id of such a member, or "" for none
	t.running.Go(func() { t.compete(rivals) })
	for timeout, waiting := time.After(lockTimeout), true; waiting; {
		select {
		case rival := <-rivals:
			if timeout, waiting = nil, rival != ""; waiting {
				t.member.StandBy(rival)
			}
		case <-timeout:
			waiting = false
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	t.running.Go(func() {
		for t.life.Err() == nil {
			select {
			case rival := <-rivals:
				if rival != "" {
					t.end(ErrChanged)
				}
			case <-t.life.Done():
			}
		}
	})
	return nil
}

// compete takes the lock whenever it is free, and says who has it.
func (t *Term) compete(rivals chan<- string) {
	tell := func(owner string) {
		if strings.HasSuffix(owner, lockSuffix) {
			owner = ""
		}
		select {
		case rivals <- owner:
		case <-t.life.Done():
		}
	}
	for t.life.Err() == nil {
		held, unlock, err := treeclient.LockAs(t.life, t.member.LockHost, t.member.LockPath, lockSuffix, tell)
		if errors.Is(err, sdk.CodeNoAuth) { // the others cannot take it either
			tell("")
			return
		} else if err == nil {
			tell("")
			<-held.Done()
			unlock()
		}
		select {
		case <-time.After(jsapi.MaxRetryDelay):
		case <-t.life.Done():
		}
	}
}
