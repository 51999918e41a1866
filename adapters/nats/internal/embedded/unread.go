package embedded

import (
	"context"
	"math"
	"runtime/debug"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// The messages that all clients together have not read may take half of the process's memory limit, within these bounds.
// nats-server limits them only for each client.
const (
	minUnread = 32 << 20
	maxUnread = 256 << 20

	unreadInterval = 250 * time.Millisecond // between two looks at them
	unreadPatience = time.Second            // in which the backlog of a client that reads shrinks
)

// backlog is what one client had not read at the last look.
type backlog struct {
	bytes int
	since time.Time // from when it has not shrunk
}

// A look at thousands of connections takes milliseconds. So a server with many, of which none has a backlog, skips looks
// while it sends little.
const (
	manyConnections = 32
	maxSentUnseen   = minUnread / 8
	maxSkippedLooks = 8 // because answers of the protocol do not count as sent
)

// unreadLooks decides which looks such a server skips.
type unreadLooks struct {
	sent    int64 // bytes until the last look
	skipped int
}

// isDue reports whether to look now, when the server has sent some bytes since its start.
func (l *unreadLooks) isDue(sent int64) bool {
	if sent-l.sent < maxSentUnseen && l.skipped < maxSkippedLooks {
		l.skipped++
		return false
	}
	l.sent, l.skipped = sent, 0
	return true
}

// sentBytes returns the bytes of all messages that the server has queued for its connections, or 0 if it does not tell.
func (s *Server) sentBytes() int64 {
	vars, err := s.NATS.Varz(nil)
	if err != nil {
		return 0
	}
	return vars.OutBytes
}

// limitUnread calls dropUnread again and again until ctx ends.
func (s *Server) limitUnread(ctx context.Context) {
	limit := int(min(max(debug.SetMemoryLimit(-1)/2, minUnread), maxUnread)) // -1 only reads it
	tick := time.NewTimer(sleep.ToNext(unreadInterval))
	defer tick.Stop()
	var backlogs map[uint64]backlog
	var looks unreadLooks
	for {
		select {
		case <-tick.C:
			tick.Reset(sleep.ToNext(unreadInterval))
			if len(backlogs) > 0 || s.NATS.NumClients() < manyConnections || looks.isDue(s.sentBytes()) {
				backlogs = s.dropUnread(limit, backlogs, time.Now())
			}
		case <-ctx.Done():
			return
		}
	}
}

// dropUnread disconnects the clients with the most unread bytes, until the others have no more than limit. It spares
// those whose backlog is new or has shrunk within unreadPatience. It returns the backlogs by client id, for the next call.
func (s *Server) dropUnread(limit int, before map[uint64]backlog, now time.Time) map[uint64]backlog {
	list, err := s.NATS.Connz(&server.ConnzOptions{Sort: server.ByPending, Limit: math.MaxInt32})
	if err != nil {
		return before
	}
	total, backlogs := 0, map[uint64]backlog{}
	for i := len(list.Conns) - 1; i >= 0; i-- { // from the smallest
		c := list.Conns[i]
		if c.IP == "" || c.Pending == 0 { // the adapter's own connections are in the process
			continue
		}
		since := now
		if last, known := before[c.Cid]; known && c.Pending >= last.bytes {
			since = last.since
		}
		backlogs[c.Cid] = backlog{c.Pending, since}
		total += c.Pending
		if total > limit && now.Sub(since) >= unreadPatience && s.NATS.DisconnectClientByID(c.Cid) == nil {
			s.log.log.Warn("a NATS client is disconnected, because it does not read its messages",
				"address", c.IP, "unread", c.Pending, "limit_of_all", limit)
		}
	}
	return backlogs
}
