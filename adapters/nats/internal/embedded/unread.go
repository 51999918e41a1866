package embedded

import (
	"context"
	"math"
	"runtime/debug"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// The messages that all clients together have not read may take half of the process's memory limit, within these bounds.
// nats-server limits them only for each client.
const (
	minUnread = 32 << 20
	maxUnread = 256 << 20

	unreadInterval = 250 * time.Millisecond // between two looks at them
)

// limitUnread calls dropUnread again and again until ctx ends.
func (s *Server) limitUnread(ctx context.Context) {
	limit := int(min(max(debug.SetMemoryLimit(-1)/2, minUnread), maxUnread)) // -1 only reads it
	tick := time.NewTicker(unreadInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			s.dropUnread(limit)
		case <-ctx.Done():
			return
		}
	}
}

// dropUnread disconnects the clients with the most unread bytes, until the others have no more than limit.
func (s *Server) dropUnread(limit int) {
	list, err := s.Connz(&server.ConnzOptions{Sort: server.ByPending, Limit: math.MaxInt32})
	if err != nil {
		return
	}
	total := 0
	for i := len(list.Conns) - 1; i >= 0; i-- { // from the smallest
		c := list.Conns[i]
		if c.IP == "" { // the adapter's own connections are in the process
			continue
		}
		if total += c.Pending; total > limit && s.DisconnectClientByID(c.Cid) == nil {
			s.log.log.Warn("a NATS client is disconnected, because it does not read its messages",
				"address", c.IP, "unread", c.Pending, "limit_of_all", limit)
		}
	}
}
