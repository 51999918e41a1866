package core

import (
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

// newStopwatch has the node log its slow requests; nil if it is not to.
func (n *Node) newStopwatch() *session.Stopwatch {
	if n.cfg.SlowWrite <= 0 {
		return nil
	}
	return &session.Stopwatch{Limit: n.cfg.SlowWrite, Report: n.logSlow}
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
func (n *Node) logSlow(r *session.Slow) {
	message, lines := "slow read", &n.slowReads
	if r.Kind.Writes() {
		message, lines = "slow write", &n.slowWrites
	}
	more, ok := lines.due()
	if !ok {
		return
	}
	args := []any{"room", "core", "path", r.Path, "request", r.Kind, "took", rounded(r.Total()), "queue", rounded(r.Queue)}
	args = append(append(args, n.slowParts(r)...), "reply", rounded(r.Reply))
	if !r.Given {
		args = append(args, "answer", "none: the session ended here before")
	}
	if more > 0 {
		args = append(args, "more", more)
	}
	n.cfg.Logger.Warn(message, append(args, describe(r.Who)...)...)
}

// slowParts returns the fields for the time between the queue and the reply.
func (n *Node) slowParts(r *session.Slow) []any {
	if !r.Kind.Writes() {
		return []any{"catch_up", rounded(r.State), "read", rounded(r.Read)}
	}
	if written := n.log.Written(r.Index); written > 0 && n.leadsTerm.Load() != 0 {
		written = min(written, r.Log)
		return []any{"log_write", rounded(written), "replication", rounded(r.Log - written), "apply", rounded(r.Apply)}
	}
	return []any{"leader", rounded(r.Log), "apply", rounded(r.Apply)} // the leader knows how long it wrote and copied
}

func rounded(d time.Duration) time.Duration { return d.Round(10 * time.Microsecond) }

// timeEntry notes that an entry of the log is applied, which came at a time. The caller holds the state.
func (n *Node) timeEntry(index uint64, arrived time.Duration) {
	if n.stopwatch != nil {
		n.stopwatch.Index, n.stopwatch.Arrived = index, arrived
	}
}
