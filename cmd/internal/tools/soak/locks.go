package soak

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// locks are clients that compete for locks, and the record of their holds. A lock is an ephemeral node, and its czxid is
// the holder's fencing token. Each lock guards one node, which only the holder writes.
//
// Every server has two locks. A client of that server holds each of them most of the time, so that a fault of the server
// meets a holder. One of these holders only pings, and the other one writes. A rival at any server takes the lock whenever
// it is free.
type locks struct {
	extraPause time.Duration // see Config.extraPause
	nodes      []*node
	era        *atomic.Int64 // how often older data were restored

	mu    sync.Mutex // guards holds
	holds []*hold
}

// The times of the clients.
var (
	residentHolds = durations{0, 10 * sessionTime}
	rivalHolds    = durations{0, 200 * time.Millisecond}
	pingEvery     = durations{200 * time.Millisecond, sessionTime / 3}
	writeEvery    = durations{50 * time.Millisecond, 200 * time.Millisecond}
	lookEvery     = durations{50 * time.Millisecond, 150 * time.Millisecond} // whether the lock is free
)

// contender is one client that takes a lock again and again.
type contender struct {
	*locks
	guarded string // the node that the lock guards; the lock is its child
	home    *node  // at which it takes the lock; nil for any
	holds   durations
	writes  bool // while it holds the lock, and not only at the beginning
	random  *rand.Rand
}

// start starts the clients, which run until ctx ends.
func (l *locks) start(ctx context.Context, clients *sync.WaitGroup, seed uint64) {
	for i := range 4 * len(l.nodes) {
		home, writes, rival := l.nodes[i/4], i&1 != 0, i&2 != 0
		c := &contender{locks: l, guarded: guardedPath(home, writes), home: home, holds: residentHolds, writes: writes,
			random: rand.New(rand.NewPCG(seed, uint64(100+i)))}
		if rival {
			c.home, c.holds = nil, rivalHolds
		}
		clients.Go(func() {
			for sleep.For(ctx, lookEvery.pick(c.random)+2*c.extraPause) {
				c.compete(ctx)
			}
		})
	}
}

// guardedPath returns the node that one of the two locks of a server guards.
func guardedPath(home *node, writes bool) string {
	if writes {
		return fmt.Sprintf("/soak-%s-writes", home.ID)
	}
	return fmt.Sprintf("/soak-%s-pings", home.ID)
}

func (c *contender) lock() string { return c.guarded + "/lock" }

func (c *contender) anyNode() *node { return c.nodes[c.random.IntN(len(c.nodes))] }

// compete opens a session, waits for the lock, holds it and releases it. After an error it leaves the session to expire.
func (c *contender) compete(ctx context.Context) {
	at, era := c.home, c.era.Load()
	if at == nil {
		at = c.anyNode()
	}
	s, err := openLockSession(at, nil)
	if err != nil {
		return
	}
	defer s.close()
	h, err := c.acquire(ctx, s)
	if err != nil {
		return
	}
	if h == nil {
		_, _ = s.call(sdk.Op{Kind: sdk.OpCloseSession}) // or it expires
		return
	}
	h.era = era
	defer c.record(h)
	if c.home != nil {
		c.home.holders.Add(1)
	}
	err = c.keep(ctx, s, at, h, c.holds.pick(c.random), true)
	if c.home != nil {
		c.home.holders.Add(-1)
	}
	if err != nil {
		s.close()
		c.move(ctx, s, h)
	}
}

// move continues a session that has lost its server, as clients do, and believes in the lock again for a moment. In one
// of four cases it does not, so that the session expires.
func (c *contender) move(ctx context.Context, lost *lockSession, h *hold) {
	if c.random.IntN(4) == 0 {
		return
	}
	for range 2 * len(c.nodes) {
		at := c.anyNode()
		s, err := openLockSession(at, lost)
		if err == nil {
			defer s.close()
			_ = c.keep(ctx, s, at, h, rivalHolds.pick(c.random), false) // the hold ends either way
			return
		}
		if errors.Is(err, sdk.CodeSessionExpired) || !sleep.For(ctx, lookEvery.pick(c.random)+2*c.extraPause) {
			return
		}
	}
}

// acquire waits until it has the lock. It returns no hold when ctx ends, or when a rival should move to another server.
func (c *contender) acquire(ctx context.Context, s *lockSession) (*hold, error) {
	for began := time.Now(); ctx.Err() == nil && (c.home != nil || time.Since(began) < sessionTime); {
		_, err := s.call(sdk.Op{Kind: sdk.OpExists, Path: c.lock()})
		if errors.Is(err, sdk.CodeNoNode) {
			h := &hold{lock: c.lock(), asked: time.Now()}
			var stat sdk.Stat
			if stat, err = s.call(sdk.Op{Kind: sdk.OpCreate2, Path: c.lock(), Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()}); err == nil {
				h.token, h.got = stat.Czxid, time.Now()
				return h, nil
			}
		}
		if errors.Is(err, sdk.CodeNoNode) {
			_, err = s.call(sdk.Op{Kind: sdk.OpCreate2, Path: c.guarded, Mode: sdk.ModePersistent, ACL: sdk.OpenACL()})
		}
		if err == nil || errors.Is(err, sdk.CodeNodeExists) {
			err = s.idle(lookEvery.pick(c.random) + 2*c.extraPause)
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// keep holds the lock on one connection for a time, and then releases it. It notes for how long the client has believed
// that it held the lock. Only the first connection of a hold writes, so that no write with an unknown outcome comes between.
func (c *contender) keep(ctx context.Context, s *lockSession, at *node, h *hold, lasts time.Duration, first bool) (err error) {
	until := time.Now().Add(lasts)
	b := belief{from: time.Now(), node: at.ID}
	every := pingEvery.pick(c.random)
	if first {
		err = c.write(s, h)
	}
	writes := first && c.writes
	if writes {
		every = writeEvery.pick(c.random) + c.extraPause
	}
	for err == nil && ctx.Err() == nil && time.Now().Before(until) {
		switch err = s.idle(min(every, time.Until(until))); {
		case err != nil:
		case writes:
			err = c.write(s, h)
		default:
			_, err = s.call(sdk.Op{Kind: sdk.OpPing})
		}
	}
	b.to, b.promised = s.believed, s.promised
	h.beliefs = append(h.beliefs, b)
	if err == nil {
		h.released = time.Now()
		_, _ = s.call(sdk.Op{Kind: sdk.OpCloseSession}) // or it expires
	}
	return err
}

// write writes the node that the lock guards.
func (c *contender) write(s *lockSession, h *hold) error {
	stat, err := s.call(sdk.Op{Kind: sdk.OpSetData, Path: c.guarded, Version: sdk.AnyVersion})
	if err == nil {
		h.wrote(stat)
	}
	return err
}

// wereHeld reports whether a hold has been recorded.
func (l *locks) wereHeld() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.holds) > 0
}

// record keeps a hold for the check, unless older data were restored meanwhile.
func (l *locks) record(h *hold) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if h.era == l.era.Load() {
		l.holds = append(l.holds, h)
	}
}
