package zookeeper

import (
	"context"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper/internal/cookie"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// In an outage the core ends the sessions, and so the connections. Only a member that stops leaves that to the frontend:
// each connection stops reading, answers what it has read, and ends with wire.Goodbye.

const (
	drainTime     = 2 * time.Second // for all that
	drainInterval = 5 * time.Millisecond
)

// awaitStop reports whether the member stops. It returns false if ctx ends first, or the host is gone.
func awaitStop(ctx context.Context, host sdk.Host) bool {
	for outage := sdk.NoOutage; outage != sdk.OutageStopping; {
		var err error
		outage, err = host.AwaitOutage(ctx, outage)
		if err != nil {
			return false
		}
	}
	return true
}

// drain refuses new connections, and waits until those with sessions have ended.
func (s *Server) drain() {
	s.draining.Store(true)
	for _, c := range s.withSessions() {
		c.dismiss()
	}
	for began := time.Now(); len(s.withSessions()) > 0 && time.Since(began) < drainTime; {
		sleep.For(context.Background(), drainInterval)
	}
}

// dismiss tells the reader to answer what it has read, and to say goodbye. It does not wait.
func (c *conn) dismiss() {
	c.dismissed.Store(true)
	c.interrupt.Do(func() { _ = c.socket.SetReadDeadline(time.Now()) }) // fails only if it is closed
}

// withSessions returns the connections that have a session, or are opening one.
func (s *Server) withSessions() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Keys(s.conns)), func(c *conn) bool { return !c.greeted.Load() })
}

// sayGoodbye ends the connection after the last reply. It returns io.EOF if the client has closed its side too.
func (c *conn) sayGoodbye(ctx context.Context, session sdk.Session) error {
	c.interrupt.Do(func() {}) // from now on dismiss leaves the deadline alone
	if err := c.awaitReplies(ctx, session); err != nil {
		return err
	}
	if c.out.closed.Swap(true) || !c.out.intact() {
		return errHungUp
	}
	_ = c.socket.SetDeadline(time.Now().Add(stopTime)) // if that fails, so does the write
	if _, err := io.WriteString(c.socket, wire.Goodbye); err != nil {
		return err
	}
	if err := closeWrite(c.socket); err != nil {
		return err
	}
	if _, err := io.Copy(io.Discard, c.in); err != nil { // unread bytes would cause a reset, which can destroy replies
		return err
	}
	return io.EOF
}

// awaitReplies returns when the replies to all submitted requests are written.
func (c *conn) awaitReplies(ctx context.Context, session sdk.Session) error {
	var last sdk.Op
	refuse(&last, sdk.CodeConnectionLoss)
	if err := session.Submit(ctx, cookie.Drained, &last); err != nil {
		return err
	}
	if err := c.out.writeReplies(); err != nil {
		return err
	}
	select {
	case <-c.out.drained:
		return c.out.writeReplies() // waits for a writer that is still busy
	case <-c.out.gone:
		return sdk.ErrSessionClosed
	case <-ctx.Done():
		return ctx.Err()
	}
}

const (
	shedAbove    = 100                  // clients that other servers can take at once
	shedInterval = 4 * time.Millisecond // between two clients
	shedTime     = 4 * time.Second      // for all of them
)

// Shed sends the present clients away one by one, so that they do not reach the other members as a crowd. Call it before a
// member of a cluster stops. It leaves the last 100 clients to that stop, and returns within 4 seconds or when ctx ends.
//
// The server still accepts connections, so a client that finds no other member returns and keeps its session.
func (s *Server) Shed(ctx context.Context) {
	conns := s.withSessions()
	if len(conns) <= shedAbove {
		return
	}
	conns = conns[shedAbove:]
	count := time.Duration(len(conns))
	interval := min(shedInterval, shedTime/count)
	s.log.Info("the server sends its clients to the other members before it stops", "clients", len(conns), "within", count*interval)
	next := time.Now()
	for _, c := range conns {
		if ctx.Err() != nil {
			return
		}
		c.dismiss()
		next = next.Add(interval)
		sleep.For(ctx, time.Until(next))
	}
}
