// Package admission lets new connections begin only as fast as the member has processor time for them, so that raft and the
// connected clients go first. One [Controller] serves all ports for clients.
//
// A connection asks when its first message has arrived whole, before the cryptography or the opening of a session. The
// controller limits how many begin, and not how many are under way. So a client that stalls blocks nobody.
//
// The measure of load is how late a goroutine wakes. Raft's goroutines suffer the same delay, whether its cause
// is a container's quota, another process or Go's own queue. A short delay only slows a sudden crowd down. The limit
// stays low only while the delay approaches the election timeout.
//
// [Controller.Run] has two goroutines: one admits connections, and one samples the delay for the operator.
package admission

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"runtime"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	maxWait    = 3 * time.Second // a refusal at once would only bring the client back sooner
	maxWaiting = 4096
	longWait   = 500 * time.Millisecond // a wait that can cost a client its session
)

// The controller has closed a connection for which it returns one of these errors.
var (
	errBusy = fmt.Errorf("the member has no processor time for a new connection: %w", net.ErrClosed)
	errGone = fmt.Errorf("the client has given up: %w", net.ErrClosed)
)

// State holds what a controller has done since its start.
type State struct {
	Admitted, Refused, Abandoned int64
	Waiting                      int
	Rate                         float64   // the present limit, in connections a second
	LastCrowded                  time.Time // when a client last waited long or was refused
	LastRefused                  time.Time
	Starved                      time.Duration // for how long the process has lacked processor time
	StarvedShare                 float64       // the same as a fraction of about the last minute
}

// Controller admits new connections. Many goroutines may use it.
type Controller struct {
	pause   func(context.Context, time.Duration) (delay time.Duration)
	arrived chan struct{} // of capacity one: wakes Run

	mu      sync.Mutex // guards all below
	limit   limit
	queue   queue
	state   State
	stopped bool
}

// New returns a controller for a member with the given election timeout. The caller runs Run.
func New(electionTimeout time.Duration) *Controller {
	return &Controller{pause: pause, arrived: make(chan struct{}, 1), limit: newLimit(runtime.GOMAXPROCS(0), electionTimeout)}
}

// pause sleeps, and returns how much longer than d that took.
func pause(ctx context.Context, d time.Duration) time.Duration {
	began := time.Now()
	sleep.For(ctx, d)
	runtime.Gosched() // a timer puts its goroutine at the head of Go's queue
	return time.Since(began) - d
}

// State returns the present state.
func (c *Controller) State() State {
	c.mu.Lock()
	defer c.mu.Unlock()
	state := c.state
	state.Waiting, state.Rate = c.queue.len(), c.limit.rate
	return state
}

// Admit waits for the turn of a connection, for about maxWait at most. If it returns an error, it has closed the connection:
// clients take that as a reason to try again, unlike an alert of TLS.
func (c *Controller) Admit(conn net.Conn) error {
	w := c.enter(conn)
	select {
	case c.arrived <- struct{}{}:
	default:
	}
	if w == nil {
		return nil
	}
	err := <-w.outcome
	if err != nil {
		_ = conn.Close()
	}
	return err
}

// AdmitTLS is Admit for a handshake. It also drops a client that has left while its connection waited in the kernel. Without
// TLS such a client may still read its answers.
func (c *Controller) AdmitTLS(hello *tls.ClientHelloInfo) error {
	if !hasLeft(hello.Conn) {
		return c.Admit(hello.Conn)
	}
	_ = hello.Conn.Close()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state.Abandoned++
	return errGone
}

// LimitTLS returns a copy of config whose handshakes pass AdmitTLS. The config must have GetConfigForClient.
func (c *Controller) LimitTLS(config *tls.Config) *tls.Config {
	limited := config.Clone()
	limited.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if err := c.AdmitTLS(hello); err != nil {
			return nil, err
		}
		return config.GetConfigForClient(hello)
	}
	return limited
}

// enter puts a connection into the queue, or returns nil if it need not wait.
func (c *Controller) enter(conn net.Conn) *waiter {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped || c.limit.credit >= 1 { // a round leaves credit only if nobody waits
		c.countAdmitted()
		return nil
	}
	if c.queue.len() == maxWaiting {
		c.refuse(c.queue.surplus())
	}
	return c.queue.add(conn)
}

// Run admits the connections that wait, until ctx ends. From then on none waits.
func (c *Controller) Run(ctx context.Context) {
	var sampling sync.WaitGroup
	defer sampling.Wait()
	sampling.Go(func() { c.sampleStarvation(ctx) })
	for {
		select {
		case <-ctx.Done():
			c.stop()
			return
		case <-c.arrived:
		}
		for busy := true; busy && ctx.Err() == nil; {
			busy = c.endRound(c.pause(ctx, round))
		}
	}
}

// endRound admits as many connections as the round has earned, and reports whether another round is needed.
func (c *Controller) endRound(delay time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.limit.earn(delay, c.queue.len() > 0)
	for w := c.queue.oldest(); w != nil && time.Since(w.since) >= longWait; w = c.queue.oldest() {
		c.state.LastCrowded = time.Now()
		if time.Since(w.since) < maxWait {
			break
		}
		c.refuse(w)
	}
	for c.limit.credit >= 1 && c.queue.len() > 0 {
		w := c.queue.next()
		if hasLeft(w.conn) {
			c.state.Abandoned++
			c.queue.release(w, errGone)
			continue
		}
		c.countAdmitted()
		c.queue.release(w, nil)
	}
	return !c.limit.isFull()
}

// countAdmitted pays for one connection. The caller holds mu.
func (c *Controller) countAdmitted() {
	c.limit.credit--
	c.state.Admitted++
}

// refuse turns a waiting client away. The caller holds mu.
func (c *Controller) refuse(w *waiter) {
	c.state.Refused++
	c.state.LastCrowded, c.state.LastRefused = time.Now(), time.Now()
	c.queue.release(w, errBusy)
}

func (c *Controller) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopped = true
	for c.queue.len() > 0 {
		c.refuse(c.queue.oldest())
	}
}
