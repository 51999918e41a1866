package replica

import (
	"github.com/grove-coordination/grove/core/replica/internal/histogram"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// Durations returns how long the syncs of the log and the snapshots have taken.
func (l *Log) Durations() (syncs, snapshots Histogram) {
	return l.syncs.Values(), l.snapshotTimes.Values()
}

// Histogram has the fields of sdk.Histogram.
type Histogram = histogram.Values

// Traffic returns what has passed between this node and a member.
func (l *Log) Traffic(id string) *peer.Traffic { return l.port.Traffic(id) }
