package peer

import (
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

const (
	maxIdleCalls    = 4                     // kept streams to one member
	idleCallTimeout = reportIdleTimeout / 2 // the asker closes an idle stream before the member does
)

// idleCalls keeps the call streams that no call uses. Calls that overlap use a stream each, so a slow one delays no other.
type idleCalls struct {
	mu      sync.Mutex // guards streams
	streams map[string][]*idleCall
}

// idleCall is a kept stream, and the timer that closes it.
type idleCall struct {
	*callStream
	timer *time.Timer
}

// keep takes a stream to a member after a call.
func (c *idleCalls) keep(member string, s *callStream) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.streams[member]) == maxIdleCalls {
		abort(s.conn)
		return
	}
	if c.streams == nil {
		c.streams = make(map[string][]*idleCall)
	}
	idle := &idleCall{callStream: s}
	idle.timer = time.AfterFunc(idleCallTimeout, func() { c.expire(member, idle) })
	c.streams[member] = append(c.streams[member], idle)
}

// take returns the last used stream to a member at its present address and in a cluster, or nil.
func (c *idleCalls) take(to cluster.Member, id cluster.ID) *callStream {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, s := range slices.Backward(c.streams[to.ID]) {
		if s.cluster == id && s.addr == to.Addr {
			return c.remove(to.ID, i)
		}
	}
	return nil
}

// expire closes a stream unless a call has taken it.
func (c *idleCalls) expire(member string, idle *idleCall) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.Index(c.streams[member], idle); i >= 0 {
		abort(c.remove(member, i).conn)
	}
}

// closeAll closes the streams to a member.
func (c *idleCalls) closeAll(member string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.streams[member]) > 0 {
		abort(c.remove(member, 0).conn)
	}
}

// remove takes the stream at a place out. The caller holds mu.
func (c *idleCalls) remove(member string, i int) *callStream {
	idle := c.streams[member][i]
	idle.timer.Stop()
	c.streams[member] = slices.Delete(c.streams[member], i, i+1)
	return idle.callStream
}
