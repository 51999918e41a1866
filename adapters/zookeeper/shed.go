package zookeeper

import (
	"context"
	"time"

	"github.com/grove-coordination/grove/adapters/internal/sleep"
)

const (
	shedAbove    = 100                  // clients that other servers can take at once
	shedInterval = 4 * time.Millisecond // between two clients
	shedTime     = 4 * time.Second      // for all of them
)

// Shed sends the present clients away one by one, so that they do not reach the other members as a crowd. Call it before a
// member of a cluster stops. It leaves the last 100 clients to that stop, and returns within 4 seconds or when ctx ends.
//
// The server still accepts connections, so a client that finds no other member returns and keeps its session.
func (s *Server) Shed(ctx context.Context) {
	conns := s.withSessions()
	if len(conns) <= shedAbove {
		return
	}
	conns = conns[shedAbove:]
	count := time.Duration(len(conns))
	interval := min(shedInterval, shedTime/count)
	s.log.Info("the server sends its clients to the other members before it stops", "clients", len(conns), "within", count*interval)
	next := time.Now()
	for _, c := range conns {
		if ctx.Err() != nil {
			return
		}
		c.dismiss()
		next = next.Add(interval)
		sleep.For(ctx, time.Until(next))
	}
}
