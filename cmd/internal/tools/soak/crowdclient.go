package soak

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/tools/soak/teams"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// crowdClient keeps one session of the crowd, and opens another if that ends.
type crowdClient struct {
	crowd     *crowd
	config    client.Config
	session   atomic.Pointer[client.Client] // nil while it has none
	lastError atomic.Value                  // a string that says why no session has opened
}

// run keeps a session until ctx ends.
func (c *crowdClient) run(ctx context.Context) {
	for ctx.Err() == nil {
		k, err := c.open(ctx)
		if err != nil {
			c.lastError.Store(err.Error())
			sleep.For(ctx, time.Second)
			continue
		}
		c.session.Store(k)
		if c.crowd.rate > 0 {
			c.write(ctx, k)
		}
		select {
		case <-k.Done():
		case <-ctx.Done():
		}
		c.session.Store(nil)
		if k.Err() != nil {
			c.crowd.noteLoss(teams.CrowdSessions, k.SessionID(), k.Err())
		} else {
			c.crowd.report.Note(teams.CrowdSessions, true, "")
		}
		_ = k.Close() // the session ends, now or by its timeout
	}
}

// open opens a session that reports each connection that it loses.
func (c *crowdClient) open(ctx context.Context) (*client.Client, error) {
	c.crowd.opening <- struct{}{}
	defer func() { <-c.crowd.opening }()
	var last string     // the address of the last attempt
	var alive time.Time // Client.AliveUntil before that attempt; it has moved if the attempt has succeeded
	config := c.config
	config.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		k := c.session.Load()
		if k != nil {
			if state, _ := k.State(); state == client.StateConnected { // a health check
				return c.config.Dial(ctx, network, address)
			}
		}
		if k != nil && !k.AliveUntil().Equal(alive) {
			alive = k.AliveUntil()
			c.crowd.noteDisconnect(last)
		}
		last = address
		return c.config.Dial(ctx, network, address)
	}
	return client.Dial(ctx, config)
}

// write changes an ephemeral node at the client's share of the rate, until ctx or the session ends. The node's version
// shows whether each write has had one effect.
func (c *crowdClient) write(ctx context.Context, k *client.Client) {
	every := time.Duration(len(c.crowd.clients)) * time.Second / time.Duration(c.crowd.rate)
	path, data := fmt.Sprintf("%s/%x", crowdRoot, k.SessionID()), make([]byte, 100)
	var version, unanswered int32 // of the last acknowledged write, and the writes since then
	created, era := false, c.crowd.era.Load()
	for due := time.After(rand.N(every)); ; {
		select {
		case <-due:
		case <-k.Done():
			return
		case <-ctx.Done():
			return
		}
		due = time.After(every)
		if !created {
			_, err := k.Create(ctx, path, data, sdk.ModeEphemeral, sdk.OpenACL())
			created = err == nil || errors.Is(err, sdk.CodeNodeExists)
			if !created {
				c.noteError(ctx, k, err)
			}
			continue
		}
		stat, err := k.Set(ctx, path, data, sdk.AnyVersion)
		if err != nil {
			unanswered++
			c.noteError(ctx, k, err)
			continue
		}
		c.crowd.writes.Add(1)
		once := stat.Version > version && stat.Version <= version+unanswered+1
		c.crowd.report.Note(teams.CrowdWrites, once || era != c.crowd.era.Load(),
			"%s went from version %d to %d in %d writes", path, version, stat.Version, unanswered+1)
		version, unanswered = stat.Version, 0
	}
}

// noteError judges the error of a write. Lost connections and sessions have their own checks.
func (c *crowdClient) noteError(ctx context.Context, k *client.Client, err error) {
	if ctx.Err() == nil && k.Err() == nil && !errors.Is(err, client.ErrUnknownOutcome) {
		c.crowd.noteLoss(teams.CrowdWrites, k.SessionID(), err)
	}
}

// probe waits until the cluster has confirmed the client's session.
func (c *crowdClient) probe(ctx context.Context) error {
	for {
		err := fmt.Errorf("it has no session; its last error: %v", c.lastError.Load())
		k := c.session.Load()
		if k != nil {
			err = k.Sync(ctx, crowdRoot)
		}
		if err == nil || !sleep.For(ctx, 200*time.Millisecond) {
			return err
		}
	}
}
