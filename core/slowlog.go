package core

import (
	"log/slog"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/session"
)

// slowEvery is the shortest time between two lines about slow writes, and between two about slow reads.
const slowEvery = time.Second

// slowLog writes a line for a request that took long, but not for each of many.
type slowLog struct {
	mu     sync.Mutex // guards the rest
	last   time.Time  // when a line was written
	silent int        // slow requests since then
}

// slowRequests logs the requests that took long.
type slowRequests struct {
	log           log
	leadership    *leadership
	logger        *slog.Logger
	writes, reads slowLog
}

// newStopwatch returns a stopwatch that logs the requests that take longer than a limit; nil without a limit.
func newStopwatch(limit time.Duration, l log, leadership *leadership, logger *slog.Logger) *session.Stopwatch {
	if limit <= 0 {
		return nil
	}
	return &session.Stopwatch{Limit: limit, Report: (&slowRequests{log: l, leadership: leadership, logger: logger}).logSlow}
}

// due reports whether a slow request gets a line, and how many before it have got none.
func (l *slowLog) due() (more int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if now.Sub(l.last) < slowEvery {
		l.silent++
		return 0, false
	}
	more, l.last, l.silent = l.silent, now, 0
	return more, true
}

// logSlow says where the time of a request went.
func (s *slowRequests) logSlow(r *session.Slow) {
	message, lines := "slow read", &s.reads
	if r.Kind.Writes() {
		message, lines = "slow write", &s.writes
	}
	more, ok := lines.due()
	if !ok {
		return
	}
	args := []any{"path", r.Path, "request", r.Kind, "took", rounded(r.Total()), "queue", rounded(r.Queue)}
	args = append(append(args, s.slowParts(r)...), "reply", rounded(r.Reply))
	if !r.Given {
		args = append(args, "answer", "none: the session ended here before")
	}
	if more > 0 {
		args = append(args, "more", more)
	}
	s.logger.Warn(message, append(args, describe(r.Who)...)...)
}

// slowParts returns the fields for the time between the queue and the reply.
func (s *slowRequests) slowParts(r *session.Slow) []any {
	if !r.Kind.Writes() {
		return []any{"catch_up", rounded(r.State), "read", rounded(r.Read)}
	}
	if written := s.log.Written(r.Index); written > 0 && s.leadership.OwnTerm() != 0 {
		written = min(written, r.Log)
		return []any{"log_write", rounded(written), "replication", rounded(r.Log - written), "apply", rounded(r.Apply)}
	}
	return []any{"leader", rounded(r.Log), "apply", rounded(r.Apply)} // the leader knows how long it wrote and copied
}

func rounded(d time.Duration) time.Duration { return d.Round(10 * time.Microsecond) }

// timeEntry notes that an entry of the log is applied, which came at a time. The caller holds the state.
func timeEntry(stopwatch *session.Stopwatch, index uint64, arrived time.Duration) {
	if stopwatch != nil {
		stopwatch.Index, stopwatch.Arrived = index, arrived
	}
}
