package core

import (
	"context"
	"time"

	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/watch"
)

// partTime is how long a client that has come back waits until its earlier connection has ended.
const partTime = time.Second

// parted is what this node knows of a session whose client has left it.
type parted struct {
	told  watch.Told // of connections to this node
	read             // of all lasting watches of the client, on whatever node
	asked watch.ID   // the connection for which the other nodes were asked
	at    time.Time  // when any of it was learned
}

// read says that a client has read all events of a set of watches up to a zxid, 0 for not known.
type read struct {
	zxid int64
	set  uint64 // the sum of the set, see watch.Sum; 0 for not known
}

// newer is the one of the two that says more.
func (r read) newer(other read) read {
	if other.zxid > r.zxid {
		return other
	}
	return r
}

// parting is a session whose client has resumed it, or may have, while this node still serves it on an earlier connection.
type parting struct {
	served *session.Served
	left   chan struct{} // closed when the frontend has let go of it
}

// notePart notes up to which zxid a client has read the events on a connection that ends, 0 for not known, and whether it
// is known to have set all its watches there. If not, it has when they are the same as before. The caller holds the state
// and watchMu.
func (n *Node) notePart(s *session.Served, upTo int64, all bool) {
	id := s.Info().ID
	if p, ok := n.parting[id]; ok && p.served == s {
		close(p.left)
		delete(n.parting, id)
	}
	if upTo == 0 || s.Info().ReadOnly || n.sessions.Get(id) == nil {
		return
	}
	p := n.parted[id]
	persistent, recursive := n.watch.Stays(watch.ID(s.Watch()))
	p.told, p.at = p.told.With(persistent, recursive, upTo), time.Now()
	if set := watch.Sum(persistent, recursive); all || set != 0 && set == p.set {
		p.read = p.newer(read{upTo, set})
	}
	n.parted[id] = p
}

// readBefore is what a client that has come back has read on earlier connections, to this node or another one.
func (n *Node) readBefore(ctx context.Context, s *session.Served) parted {
	ctx, cancel := context.WithTimeout(ctx, partTime)
	defer cancel()
	id, connection := s.Info().ID, watch.ID(s.Watch())
	p := n.awaitParted(ctx, id, s)
	if p.asked == connection || s.Info().ReadOnly {
		return p
	}
	elsewhere := n.askRead(ctx, id)
	unsorted, sorted := p.told, p.told.Sorted()
	n.mu.RLock()
	defer n.mu.RUnlock()
	n.watchMu.Lock()
	defer n.watchMu.Unlock()
	if p = n.parted[id]; p.told == unsorted {
		p.told = sorted
	}
	p.read, p.asked, p.at = p.newer(elsewhere), connection, time.Now()
	if n.sessions.Get(id) != nil {
		n.parted[id] = p
	}
	return p
}

// awaitParted waits until a session has no connection to this node but the one of now, which is nil on another node. It
// returns what is known by then.
func (n *Node) awaitParted(ctx context.Context, id int64, now *session.Served) parted {
	if left := n.leaving(id, now); left != nil {
		select {
		case <-left:
		case <-ctx.Done():
		}
	}
	n.mu.RLock()
	defer n.mu.RUnlock()
	n.watchMu.Lock()
	defer n.watchMu.Unlock()
	return n.parted[id]
}

// leaving is closed when an earlier connection of a session has ended; nil if there is none.
func (n *Node) leaving(id int64, now *session.Served) <-chan struct{} {
	n.mu.RLock()
	defer n.mu.RUnlock()
	n.watchMu.Lock()
	defer n.watchMu.Unlock()
	p := n.parting[id]
	switch served := n.served[id]; {
	case p.served != nil && p.served != now:
	case now == nil && served != nil: // this node has not applied yet that another one serves the session
		p = parting{served: served, left: make(chan struct{})}
		n.parting[id] = p
	default:
		return nil
	}
	return p.left
}

// forgetParted forgets what clients have read that have had time enough to come back.
func (n *Node) forgetParted(now time.Time) {
	n.mu.RLock()
	defer n.mu.RUnlock()
	n.watchMu.Lock()
	defer n.watchMu.Unlock()
	for id, p := range n.parted {
		if registered := n.sessions.Get(id); registered == nil || now.Sub(p.at) > 2*registered.After() {
			delete(n.parted, id)
		}
	}
}
