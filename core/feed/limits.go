package feed

import (
	"time"

	"github.com/grove-coordination/grove/core/tree"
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
	n := transactionCost + writerCost(t.Writer)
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
