package teams

import (
	"context"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/mirror/natsmirror"
)

const consumerName = "worker" // for all logins

// consumer subscribes to the writes of one writer with a login of its team. It must get each acknowledged write in order, or
// a gap. Only its goroutine uses the fields.
type consumer struct {
	user
	of *writer

	account int   // whose subscription it has; see team.account
	begun   bool  // it has had the gap with which every subscription begins
	reached int64 // the highest number that it has got
	excused bool  // it may lack the writes before the next one
	last    int64 // the zxid of the last write; a write with Keeper's operations can have two changes
}

// use reads until the connection fails or nothing comes. The next connection has the team's latest token. The subscription
// also asks for values that the team may not read.
func (c *consumer) use(ctx context.Context, opened conn) error {
	nc := opened.(*natsConn)
	c.enter(nc.account)
	paths := []string{PrivateNode}
	for _, t := range c.team.all.teams {
		paths = append(paths, t.node(c.of.protocol.name))
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(callTimeout, cancel)
	defer silence.Stop()
	options := natsmirror.Options{OnGap: c.seeGap}
	err := natsmirror.Subscribe(ctx, nc.Conn, consumerName, paths, options, func(change natsmirror.StreamChange) error {
		silence.Reset(callTimeout)
		c.see(change)
		return nil
	})
	return fmt.Errorf("after write %d of %d: %w", c.reached, c.of.acknowledged.Load(), err)
}

// enter starts over if the team has a new account, whose subscription begins where the change log does.
func (c *consumer) enter(account int) {
	if account != c.account {
		c.account, c.reached, c.excused, c.last = account, 0, true, 0
	}
}

func (c *consumer) seeGap() error {
	if c.reached > 0 {
		c.team.all.Gaps.Add(1)
	}
	c.excused, c.begun = c.excused || c.begun, true
	return nil
}

// see judges a change. An earlier write may come again only as a repeated delivery, after a lost acknowledgement.
func (c *consumer) see(change natsmirror.StreamChange) {
	got := decode(change.Data)
	own := change.Path == c.of.path && (len(change.Data) == 0 || got.Team == c.team.name)
	c.note(Privacy, own, "got %q of %s", change.Data, change.Path)
	if !own || change.Kind != sdk.Created && change.Kind != sdk.Changed {
		return
	}
	c.note(Places, change.Zxid >= c.last || change.Deliveries > 1, "got write %d at zxid %#x after zxid %#x", got.Number, change.Zxid, c.last)
	c.last = max(c.last, change.Zxid)
	if got.Number <= c.reached { // Grove repeats a change, or a write without an answer was applied late
		return
	}
	lacks := c.of.acknowledgedBetween(c.reached, got.Number)
	c.note(Streams, c.excused || len(lacks) == 0, "got write %d at zxid %#x, but neither the writes %v nor a gap",
		got.Number, change.Zxid, lacks)
	c.reached, c.excused = got.Number, false
	if acknowledged := c.of.acknowledged.Load(); c.reached >= acknowledged {
		c.successes.Add(1)
	} else {
		c.lastError.Store(fmt.Sprintf("%s: it is behind, at write %d of %d", c.server, c.reached, acknowledged))
	}
}
