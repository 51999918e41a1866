package backpressure

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/keys"
	"github.com/grove-coordination/grove/sdk"
)

// permitLifetime is how long a permit counts. It spans several intervals, in case one permit is late.
const permitLifetime = 250 * time.Millisecond

// permit says how far the change log may grow before the writes for one reader wait. Members send it in JSON.
type permit struct {
	Reader string           `json:"reader"`
	After  int64            `json:"after"` // a zxid
	Bytes  int64            `json:"bytes"` // that may follow that zxid; 0 or less makes writes wait at once
	Paths  []string         `json:"paths,omitempty"`
	Kinds  []sdk.ChangeKind `json:"kinds,omitempty"`
}

// grant is a permit that is in force on this server.
type grant struct {
	permit
	filter  feed.Filter
	expires time.Time
	opened  chan struct{} // nil until the permit is used up; closed when the waiting writes may continue
}

// open lets the waiting writes continue.
func (g *grant) open() {
	if g.opened != nil {
		close(g.opened)
		g.opened = nil
	}
}

// gate holds back the writes whose permits are used up. The zero value is open.
type gate struct {
	closed atomic.Bool // a grant is used up

	mu     sync.Mutex // guards grants; no other lock is taken under it
	grants map[string]*grant
}

// grant replaces the permit of a reader. Any permit with room releases the writes that wait, even if other members have
// used the room already. Otherwise the clients of the reader's own server, which gets each permit first, could starve all
// others.
func (g *gate) grant(p permit, log *feed.Window, expires time.Time) {
	filter, err := feed.NewFilter(sdk.Following{Paths: p.Paths, Kinds: p.Kinds})
	if err != nil {
		return // a newer release has sent a pattern that this one cannot read
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	current := g.grants[p.Reader]
	if current == nil {
		if g.grants == nil {
			g.grants = make(map[string]*grant)
		}
		current = new(grant)
		g.grants[p.Reader] = current
	}
	if current.permit, current.filter, current.expires = p, filter, expires; p.Bytes > 0 {
		current.open()
	}
	g.closeUsed(log)
}

// expire drops the permits whose time is over, and reports whether any remain.
func (g *gate) expire(log *feed.Window, now time.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for reader, current := range g.grants {
		if now.After(current.expires) {
			current.open()
			delete(g.grants, reader)
		}
	}
	g.closeUsed(log)
	return len(g.grants) > 0
}

// check closes the gate for the permits that the change log has used up.
func (g *gate) check(log *feed.Window) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closeUsed(log)
}

// closeUsed does the work of check. The caller holds mu.
func (g *gate) closeUsed(log *feed.Window) {
	closed := false
	for _, current := range g.grants {
		if current.opened == nil && log.BytesAfter(current.After) >= current.Bytes {
			current.opened = make(chan struct{})
		}
		closed = closed || current.opened != nil
	}
	g.closed.Store(closed)
}

// holding returns nil if a write may continue, and otherwise a channel that is closed when it may.
func (g *gate) holding(op *sdk.Op) <-chan struct{} {
	if !g.closed.Load() {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, current := range g.grants {
		if current.opened != nil && reaches(op, &current.filter) {
			return current.opened
		}
	}
	return nil
}

// reaches reports whether a reader with a filter would receive a change of an operation.
func reaches(op *sdk.Op, filter *feed.Filter) bool {
	info := op.Kind.Info()
	switch {
	case info.Request.Ops:
		for i := range op.Ops {
			if reaches(&op.Ops[i], filter) {
				return true
			}
		}
		return false
	case info.Request.Keys:
		return reaches(&sdk.Op{Kind: sdk.OpMulti, Ops: keys.Possible(op)}, filter)
	case info.Compound && info.Subtree:
		return true // the nodes below it are not known here
	case info.Plain != 0:
		return reaches(&sdk.Op{Kind: info.Plain, Path: op.Path}, filter)
	case info.Compound:
		return reaches(&sdk.Op{Kind: sdk.OpCreate, Path: op.Path, Mode: op.Mode}, filter) || reaches(&sdk.Op{Kind: sdk.OpSetData, Path: op.Path}, filter)
	}
	change := sdk.Change{Kind: info.Change, Path: op.Path}
	if info.Change == sdk.Created && op.Mode.Sequential() {
		change.Path += "0000000000"
	}
	return info.Change != 0 && !feed.Skip(change.Path) && filter.Fits(&change)
}
