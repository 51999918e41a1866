package admission

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// fakeConn comes from the host with a number. The member has the number 0.
type fakeConn struct {
	net.Conn
	host   int
	closed bool
}

func (c *fakeConn) LocalAddr() net.Addr { return new(fakeConn).RemoteAddr() }
func (c *fakeConn) RemoteAddr() net.Addr {
	return &net.TCPAddr{IP: net.IPv4(10, 0, byte(c.host>>8), byte(c.host))}
}

func (c *fakeConn) Close() error {
	c.closed = true
	return nil
}

const electionTimeout, shortestTimeout = 500 * time.Millisecond, 100 * time.Millisecond

// start runs a controller for two processors, whose goroutines wake late by what delay returns.
func start(t *testing.T, electionTimeout time.Duration, delay func() time.Duration) *Controller {
	c := New(electionTimeout)
	c.limit = newLimit(2, electionTimeout)
	c.pause = func(ctx context.Context, d time.Duration) time.Duration {
		pause(ctx, d)
		late := delay()
		pause(ctx, late)
		return late
	}
	go c.Run(t.Context())
	return c
}

// starved returns a delay that endangers Raft with shortestTimeout.
func starved() time.Duration { return 90 * time.Millisecond }

// processor does one piece of work after the other.
type processor struct {
	mu      sync.Mutex // guards all below
	free    time.Time
	longest time.Duration
}

// add queues work, and returns the time until it is done.
func (p *processor) add(work time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	wait := max(time.Until(p.free), 0) + work
	p.free, p.longest = time.Now().Add(wait), max(p.longest, wait)
	return wait
}

func TestLimitFollowsTheMember(t *testing.T) {
	const clients = 4000
	for _, handshake := range []time.Duration{100 * time.Microsecond, time.Millisecond, 5 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			var p processor
			c := start(t, electionTimeout, func() time.Duration { return p.add(0) })
			began := time.Now()
			var crowd sync.WaitGroup
			for i := range clients {
				crowd.Go(func() {
					for c.Admit(&fakeConn{host: i}) != nil {
						time.Sleep(time.Duration(i%10) * 100 * time.Millisecond)
					}
					p.add(handshake)
				})
			}
			crowd.Wait()
			p.mu.Lock()
			defer p.mu.Unlock()
			if took := time.Since(began); took > clients*handshake*3/2+2*time.Second || p.longest > 400*time.Millisecond {
				t.Errorf("with handshakes of %v the crowd took %v, and a heartbeat could wait %v", handshake, took, p.longest)
			}
		})
	}
}

func TestStarvedMemberAdmitsFewAndSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, shortestTimeout, starved)
		var refused atomic.Int64
		for i := range 5000 {
			go func() {
				conn := &fakeConn{host: i}
				if errors.Is(c.Admit(conn), errBusy) && conn.closed {
					refused.Add(1)
				}
			}()
		}
		synctest.Wait()
		if s := c.State(); s.Waiting != maxWaiting {
			t.Errorf("at first: %+v", s)
		}
		time.Sleep(time.Minute)
		s := c.State()
		if s.Admitted < 200 || s.Admitted > 220 || s.Admitted+s.Refused != 5000 || s.Refused != refused.Load() || s.Rate != 50 ||
			time.Since(s.LastCrowded) != time.Minute-maxWait || s.StarvedShare < 0.5 || s.Starved < 45*time.Second {
			t.Errorf("after a minute: %+v", s)
		}
	})
}

func TestQuietMemberDelaysNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, electionTimeout, func() time.Duration { return time.Millisecond })
		for range 1000 {
			time.Sleep(5 * time.Millisecond)
			began := time.Now()
			err := c.Admit(new(fakeConn))
			if s := c.State(); err != nil || time.Since(began) > 0 || !s.LastCrowded.IsZero() || s.Starved > 0 {
				t.Fatalf("%v after %v: %+v", err, time.Since(began), s)
			}
		}
	})
}

// A batch job uses up the CPU quota of each period. That delays every goroutine, but endangers nobody.
func TestThrottledMemberAdmitsShortRequests(t *testing.T) {
	for _, stop := range []time.Duration{40 * time.Millisecond, 90 * time.Millisecond, 190 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			c := start(t, electionTimeout, func() time.Duration { return stop })
			var scripts sync.WaitGroup
			for i := range 4500 {
				time.Sleep(time.Second / 150)
				scripts.Go(func() { _ = c.Admit(&fakeConn{host: i % 20}) })
			}
			scripts.Wait()
			if s := c.State(); s.Admitted != 4500 || s.Starved == 0 {
				t.Errorf("with stops of %v: %+v", stop, s)
			}
		})
	}
}

func TestThrottledMemberRecoversItsRate(t *testing.T) {
	l := newLimit(2, electionTimeout)
	for range 20 {
		l.earn(400*time.Millisecond, true)
	}
	lowest := l.rate
	for range 20 {
		l.earn(90*time.Millisecond, true)
	}
	if lowest != l.least || l.rate < 2*lowest {
		t.Errorf("the rate fell to %v, and is %v after two seconds at the quota", lowest, l.rate)
	}
}

func TestFloodKeepsNobodyElseOut(t *testing.T) {
	for name, test := range map[string]struct{ host, floodingHosts int }{
		"a client beside one address": {7, 1}, "a probe beside a crowd": {0, 1000},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := start(t, shortestTimeout, starved)
			for i := range 1000 {
				time.AfterFunc(time.Duration(i)*time.Millisecond, func() { _ = c.Admit(&fakeConn{host: 100 + i%test.floodingHosts}) })
			}
			time.Sleep(710 * time.Millisecond)
			began := time.Now()
			err := c.Admit(&fakeConn{host: test.host})
			if err != nil || time.Since(began) > window || c.State().LastCrowded.IsZero() {
				t.Errorf("%s: %v after %v: %+v", name, err, time.Since(began), c.State())
			}
		})
	}
}
