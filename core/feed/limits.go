package feed

import (
	"math"
	"time"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// Limits bound a window. Zero means no bound of that kind. They must be the same on all nodes of a cluster.
type Limits struct {
	// Bytes bounds the memory of the transactions kept, by a fixed estimate.
	Bytes int64
	// Age bounds the time between the oldest transaction and the newest, by their own times, which a calendar corrects.
	Age time.Duration
	// Details makes the server give the window the writer of each transaction and the previous data of each change. They count
	// toward Bytes. Save leaves them out.
	Details bool
	// Capacity is the bytes of data for which the server has memory. It may differ between servers; see [Room].
	Capacity int64
}

// leastRoom is the least result of Room.
const leastRoom = 4 << 20

// Room returns how large one transaction may be, by [Weight], beside so many bytes of data. Its readers take about twice as
// much again.
func Room(l Limits, data int64) int64 {
	if l.Capacity <= 0 {
		return math.MaxInt64
	}
	return max(l.Capacity/6+max(l.Capacity-data, 0)/2, leastRoom)
}

// Weight returns the memory of a change without its data, which has other limits.
func Weight(c *sdk.Change) int64 {
	if c.Counted != nil {
		return changeCost + countedCost + previousOverhead + int64(len(c.Path))
	}
	return changeCost + int64(len(c.Path))
}

// Default is 64 MiB and one hour.
func Default() Limits { return Limits{Bytes: 64 << 20, Age: time.Hour} }

// The bytes counted for a transaction and a change beside paths and data. They cover the memory used, and are fixed:
// the numbers decide what is trimmed and must be the same on all nodes.
const (
	transactionCost = 64
	changeCost      = 80
)

// cost is what a transaction adds to the bytes of a window.
func cost(t sdk.Transaction) int64 {
	n := transactionCost + writerCost(t.Writer) + NoteCost(t.Note)
	for i := range t.Changes {
		c := &t.Changes[i]
		n += changeCost + int64(len(c.Path)) + int64(len(c.Data)) + previousCost(c.Previous)
		if c.Counted != nil {
			n += countedCost
		}
	}
	return n
}

// exceeded reports whether a window of that many bytes, from oldest to newest, is too large.
func (l Limits) exceeded(bytes int64, times *tree.Calendar, oldest, newest *head) bool {
	age := times.Steady(newest.zxid, newest.time) - times.Steady(oldest.zxid, oldest.time)
	return l.Bytes > 0 && bytes > l.Bytes || l.Age > 0 && age > l.Age.Milliseconds()
}
