package cluster

import (
	"errors"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/failover"
	"github.com/grove-coordination/grove/sdk"
)

// ErrRemoved means that the server must stop until its Grove server is a member again.
var ErrRemoved = errors.New("this server is no member any more")

// handOverTime is the longest that the server of a removed member stays in the NATS cluster to hand over.
const handOverTime = 8 * time.Second

// departures knows who leaves the NATS cluster. One goroutine at a time uses it.
type departures struct {
	wasMember, removed bool                 // of this server
	former             map[string]time.Time // since when each server has belonged to no member, by its peer id
}

// checkSelf returns ErrRemoved if this server has been a member, and is none now.
func (d *departures) checkSelf(status sdk.Status, self string) error {
	if isMember(status, self) {
		d.wasMember = true
	} else if d.removed = d.wasMember && len(status.Members) > 0; d.removed {
		return ErrRemoved
	}
	return nil
}

// handsOver reports whether the server of a former member is connected and still hands over.
func (d *departures) handsOver(s *embedded.Server, r roster, now time.Time) (busy bool) {
	before := d.former
	d.former = map[string]time.Time{}
	for _, id := range r.former[r.unreached:] {
		if d.former[id] = before[id]; before[id].IsZero() {
			d.former[id] = now
		}
		busy = busy || now.Sub(d.former[id]) < handOverTime && !failover.HasLeft(s, id)
	}
	return busy
}

// HandOver passes what this server leads to the others. The caller must then stop the server.
func (c *Cluster) HandOver() {
	if c.departures.removed {
		failover.Leave(c.server, peerID(c.self), c.log)
	} else if !c.stopping {
		failover.HandOver(c.server, c.log)
	}
}
