package soak

import (
	"strconv"

	"github.com/nats-io/nats.go"
)

// ordered checks the changes of the events node in the order in which somebody sees them. The versions of the node number
// them.
type ordered struct {
	next    int64 // version that comes next; -1 if a gap was told and no version since
	repeats int64 // changes that were seen again
	missed  int64 // changes that were not seen in their order, and for which no gap was told
	gaps    int64
}

// see notes one message. After a gap the snapshot tells the version that the node has, and the changes continue it.
func (o *ordered) see(header nats.Header) error {
	kind := header.Get("Grove-Kind")
	if kind == "gap" {
		o.next = -1
		o.gaps++
		return nil
	}
	version, err := strconv.ParseInt(header.Get("Grove-Version"), 10, 64)
	switch {
	case err != nil:
		return err
	case o.next < 0 || kind == "snapshot":
		o.next = max(o.next, version+1)
	case version < o.next:
		o.repeats++
	default:
		o.missed += version - o.next
		o.next = version + 1
	}
	return nil
}
