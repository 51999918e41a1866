package soak

import (
	"context"
	"errors"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// sessionTime is the time-out of every session: long enough to outlive a fault, most of the time.
const sessionTime = 4 * time.Second

// link is one client's way to the cluster: a session, and another one when that is over.
type link struct {
	servers client.Config
	open    *client.Client
}

// client is the session at hand.
func (l *link) client(ctx context.Context) (*client.Client, error) {
	if l.open != nil {
		return l.open, nil
	}
	opening, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	k, err := client.Dial(opening, l.servers)
	if err != nil {
		sleep.For(ctx, 50*time.Millisecond) // nobody listens, perhaps
		return nil, err
	}
	l.open = k
	return k, nil
}

// check lets go of a session that is over.
func (l *link) check(err error) {
	if l.open == nil {
		return
	}
	select {
	case <-l.open.Done():
		l.close()
	default:
		if errors.Is(err, sdk.CodeSessionExpired) {
			l.close()
		}
	}
}

func (l *link) close() {
	if l.open != nil {
		_ = l.open.Close() // the session ends, now or by its time-out
		l.open = nil
	}
}

// readAtEnd calls read with a new session, and again if the session does not open or is lost, until ctx ends. A busy
// machine causes elections also after the last fault.
func readAtEnd(ctx context.Context, servers client.Config, read func(*client.Client) error) error {
	link := &link{servers: servers}
	for {
		k, err := link.client(ctx)
		if err == nil {
			err = read(k)
			link.close()
			if !errors.Is(err, sdk.CodeConnectionLoss) && !errors.Is(err, sdk.CodeSessionExpired) {
				return err
			}
		}
		if ctx.Err() != nil {
			return err
		}
	}
}
