// Package fence keeps a member that is behind from showing a stream to a login that has lost it.
//
// A stream can pass to tokens that may read more. Its new values reach a member through the routes of NATS, but the news
// that the former tokens have lost it comes through Grove's log. So a member calls [Fence.Check] before such values arrive:
//
//   - when the stream's publisher asks for that, before it publishes with wider rights (package accountstreams);
//   - before it reads from a new route, because it may have missed that request (package cluster).
//
// The package starts no goroutine.
package fence

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	checkTimeout = 3 * time.Second        // after which a check disconnects the logins that it could not confirm
	syncInterval = 100 * time.Millisecond // between two attempts to catch up
)

// ErrStreamChanged means that the clients of a login must connect again.
var ErrStreamChanged = errors.New("the account has got or lost its stream")

// Login is a login whose clients read the stream of an account.
type Login struct {
	Who        []sdk.Identity
	Stream     int64
	Disconnect func(why error) // returns when no client of the login can get a message
}

// Fence holds the logins of one member. Many goroutines use it at once.
type Fence struct {
	host    sdk.Host
	checks  atomic.Uint64 // how many have begun
	synced  atomic.Uint64 // the member has applied what was committed before so many checks
	version atomic.Uint64 // of the streams at the last complete check

	mu     sync.Mutex // guards logins
	logins map[*Login]bool
}

// New returns the fence of a member.
func New(host sdk.Host) *Fence { return &Fence{host: host, logins: map[*Login]bool{}} }

// Add returns nil if a login may read its stream, and includes it in the checks until Remove. It waits until the member has
// caught up with the last check.
func (f *Fence) Add(ctx context.Context, l *Login) error {
	err := f.catchUp(ctx) // first, so that no check waits because of this login
	if err != nil {
		return err
	}
	f.mu.Lock()
	f.logins[l] = true
	f.mu.Unlock()
	err = f.catchUp(ctx) // with a check that has just missed the login
	if err == nil {
		err = f.confirm(ctx, l)
	}
	if err != nil {
		f.Remove(l)
	}
	return err
}

// Remove forgets a login whose clients are disconnected. It accepts nil.
func (f *Fence) Remove(l *Login) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.logins, l)
}

// Check disconnects each login that has lost its stream before the call. If the member cannot catch up, it disconnects all.
func (f *Fence) Check() {
	f.checks.Add(1)
	f.mu.Lock()
	logins := slices.Collect(maps.Keys(f.logins))
	f.mu.Unlock()
	if len(logins) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), checkTimeout)
	defer cancel()
	var streams sdk.Streams
	err := f.catchUp(ctx)
	if err == nil {
		streams, err = f.host.AwaitStreams(ctx, 0)
	}
	if err == nil && streams.Version == f.version.Load() {
		return
	}
	for _, l := range logins {
		why := err
		if why == nil {
			why = f.confirm(ctx, l)
		}
		if why != nil {
			l.Disconnect(why)
			f.Remove(l)
		}
	}
	f.version.Store(streams.Version)
}

// catchUp waits until the member has applied all that was committed before the last check.
func (f *Fence) catchUp(ctx context.Context) error {
	for checks := f.checks.Load(); f.synced.Load() < checks; {
		err := f.host.Sync(ctx)
		if err == nil {
			f.synced.Store(checks) // if that lowers the number, it costs only another Sync
		} else if !sleep.For(ctx, syncInterval) {
			return fmt.Errorf("this member cannot tell whether the login still has its stream: %w", err)
		}
	}
	return nil
}

// confirm returns nil if a login has its stream at this member.
func (f *Fence) confirm(ctx context.Context, l *Login) error {
	now, err := f.host.StreamOf(ctx, l.Who, false)
	if err == nil && now.ID != l.Stream {
		return ErrStreamChanged
	}
	return err
}
