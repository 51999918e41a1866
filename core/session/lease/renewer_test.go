package lease

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const (
	tick    = 500 * time.Millisecond
	timeout = 6 * time.Second
)

// leader confirms reports, and notes when it has heard of the session last.
type leader struct {
	cutOff, stale atomic.Bool
	delay         atomic.Int64 // until a report arrives

	mu    sync.Mutex
	heard time.Time
}

func (l *leader) Confirm(_ context.Context, report []byte) error {
	if time.Sleep(time.Duration(l.delay.Load())); l.cutOff.Load() {
		return errors.New("no leader")
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if slices.Contains(DecodeReport(report), 7) {
		l.heard = time.Now()
	}
	return nil
}

func (l *leader) IsRecent() bool { return !l.stale.Load() }

// expiry returns the earliest time at which the leader ends the session.
func (l *leader) expiry() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.heard.Add(timeout + tick)
}

// client is the session 7.
type client struct {
	lease  *Lease
	heard  atomic.Bool
	ctx    context.Context // ends when the connection is closed
	cancel context.CancelFunc
}

func (c *client) Heard() bool { return c.heard.Swap(false) }
func (c *client) HearAgain()  { c.heard.Store(true) }
func (c *client) End(error)   { c.lease.Release(); c.cancel() }

// request reports whether the server takes a request. It gives up after a third of the timeout.
func (c *client) request(isPing bool) bool {
	ctx, cancel := context.WithTimeout(c.ctx, timeout/3)
	defer cancel()
	if c.heard.Store(true); !c.lease.Allows(isPing) {
		c.lease.Await(ctx, isPing)
	}
	return ctx.Err() == nil
}

func withSession(t *testing.T, story func(*testing.T, *leader, *client)) {
	synctest.Test(t, func(t *testing.T) {
		l, c := &leader{heard: time.Now()}, new(client)
		c.ctx, c.cancel = context.WithCancel(t.Context())
		k := NewRenewer(l, tick)
		c.lease = k.Add(c, 7, timeout, time.Now())
		var running sync.WaitGroup
		ctx, stop := context.WithCancel(t.Context())
		running.Go(func() { k.Run(ctx) })
		story(t, l, c)
		stop()
		running.Wait()
	})
}

func TestPunctualPingsDoNotWait(t *testing.T) {
	withSession(t, func(t *testing.T, l *leader, c *client) {
		l.delay.Store(int64(50 * time.Millisecond))
		for range 20 {
			time.Sleep(timeout/3 + 7*time.Millisecond)
			if sent := time.Now(); !c.request(true) || time.Since(sent) > 0 {
				t.Fatalf("a ping has waited for %v", time.Since(sent))
			}
		}
	})
}

func TestLateRequestWaitsForOneConfirmation(t *testing.T) {
	withSession(t, func(t *testing.T, l *leader, c *client) {
		l.delay.Store(int64(time.Millisecond))
		time.Sleep(timeout - tick/5)
		if sent := time.Now(); !c.request(false) || time.Since(sent) != time.Millisecond {
			t.Errorf("the request has waited for %v, and the connection has the error %v", time.Since(sent), c.ctx.Err())
		}
	})
}

// Whenever the server is cut off, the client's belief and its connection both end before its session does.
func TestClientOfACutOffServerLearnsOfItInTime(t *testing.T) {
	for cut := time.Duration(0); cut < timeout; cut += 130 * time.Millisecond {
		for _, pause := range []time.Duration{10 * time.Millisecond, timeout / 3} {
			withSession(t, func(t *testing.T, l *leader, c *client) {
				time.AfterFunc(timeout+cut, func() { l.cutOff.Store(true) })
				var answered time.Time
				for ; c.request(true) && time.Now().Before(l.expiry()); time.Sleep(pause) {
					answered = time.Now()
				}
				if believes := answered.Add(timeout * 2 / 3); !l.cutOff.Load() || !believes.Before(l.expiry()) {
					t.Fatalf("cut after %v: the client believes for %v after the expiry", cut, believes.Sub(l.expiry()))
				}
				if time.Sleep(time.Until(l.expiry()) - tick/4); c.ctx.Err() == nil {
					t.Fatalf("cut after %v: the connection is open shortly before the expiry", cut)
				}
			})
		}
	}
}

func TestPingWaitsForRecentData(t *testing.T) {
	withSession(t, func(t *testing.T, l *leader, c *client) {
		if l.stale.Store(true); !c.request(false) || c.request(true) {
			t.Error("a server with old data has refused a read, or answered a ping")
		}
		time.AfterFunc(tick/2, func() { l.stale.Store(false) })
		if !c.request(true) {
			t.Error("the server has caught up, and does not answer")
		}
	})
}

// A silent client keeps its connection until the expiry, so that it learns of the expiry when it reconnects. One that gets
// an event or a late reply still believes in its session.
func TestSilentClient(t *testing.T) {
	for _, events := range []bool{false, true} {
		withSession(t, func(t *testing.T, l *leader, c *client) {
			if c.lease.NoteDelivery(); events {
				time.AfterFunc(timeout/2, c.lease.NoteDelivery)
			}
			if time.Sleep(time.Until(l.expiry()) - tick/4); (c.ctx.Err() != nil) != events {
				t.Errorf("with events: %v; the connection has the error %v", events, c.ctx.Err())
			}
		})
	}
}

// The leader may have decided to end the session before the report arrived.
func TestLateConfirmationRenewsNothing(t *testing.T) {
	withSession(t, func(t *testing.T, l *leader, c *client) {
		if time.Sleep(time.Until(l.expiry()) + time.Millisecond); c.request(true) || c.ctx.Err() == nil {
			t.Error("the server has kept a session whose time was over")
		}
	})
}
