package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// State is what the client knows of its session.
type State int

// The states of a session. A client begins connected, changes between connected and disconnected, and ends expired or
// closed.
const (
	// StateConnected: a server serves the session.
	StateConnected State = iota
	// StateDisconnected: the client looks for a server. The session lives on until its time-out, and may have expired
	// already: see Client.AliveUntil.
	StateDisconnected
	// StateExpired: a server has said that the session is gone, and with it its ephemeral nodes.
	StateExpired
	// StateClosed: the program has closed the client, or the server refused its credentials. Client.Err tells which.
	StateClosed
)

// String is the name of the state in lower case.
func (s State) String() string {
	names := [...]string{"connected", "disconnected", "expired", "closed"}
	if s < 0 || int(s) >= len(names) {
		return fmt.Sprintf("State(%d)", int(s))
	}
	return names[s]
}

// State is the present state, and a channel that is closed when it may have changed.
func (c *Client) State() (State, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case errors.Is(c.err, sdk.CodeSessionExpired):
		return StateExpired, c.changed
	case c.closing, c.err != nil:
		return StateClosed, c.changed
	case c.conn == nil:
		return StateDisconnected, c.changed
	}
	return StateConnected, c.changed
}

// Await waits until the session is in one of the states, and returns it. The error says that the session is over, or that
// ctx has ended before.
func (c *Client) Await(ctx context.Context, states ...State) (State, error) {
	for {
		state, changed := c.State()
		switch {
		case slices.Contains(states, state):
			return state, nil
		case state == StateExpired, state == StateClosed:
			return state, fmt.Errorf("the session is %v: %w", state, c.reason())
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return state, fmt.Errorf("the session is %v: %w", state, ctx.Err())
		}
	}
}

// reason is why the session is over or is about to be.
func (c *Client) reason() error {
	if err := c.Err(); err != nil {
		return err
	}
	return ErrClosed
}

// SessionTimeout returns the session timeout that the server has granted.
func (c *Client) SessionTimeout() time.Duration {
	_, timeout := c.memory.session()
	return timeout
}

// AliveUntil is the time until which the session cannot expire, whatever happens to the connection: two thirds of the
// time-out after the client sent the latest request to which a server replied. The last third covers what a server has
// heard of the client and has not told the leader. Every reply moves the time on; the client pings often enough for that
// while it is connected. Later than that, another client may already have what ephemeral nodes of this session kept from
// it.
//
// From the first call on, the client leaves a silent server for a healthy server before that time. For that it sends a ping
// after a twelfth of the timeout without a reply.
func (c *Client) AliveUntil() time.Time {
	c.memory.need()
	confirmed, timeout := c.memory.session()
	return confirmed.Add(timeout / 3 * 2)
}
