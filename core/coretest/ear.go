package coretest

import (
	"context"
	"log/slog"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/core/coretest/probe"
)

var _ slog.Handler = ear{}

// heard is what the nodes of a cluster have logged.
type heard struct {
	mu   sync.Mutex // guards all below
	said map[string]int
}

// ear hears what one of them logs.
type ear struct {
	*heard
	process *process
}

// Said is how often nodes have logged a message, or one that ends with it.
func (c *Cluster) Said(what string) (times int) {
	c.heard.mu.Lock()
	defer c.heard.mu.Unlock()
	for message, count := range c.heard.said {
		if strings.HasSuffix(message, what) {
			times += count
		}
	}
	return times
}

// Elections says what was wrong with them: two won in one term, or there were none.
func (c *Cluster) Elections() error { return c.ledger.elections() }

// Handle implements slog.Handler.
func (e ear) Handle(_ context.Context, r slog.Record) error {
	if strings.HasPrefix(r.Message, "raft: ") { // raft holds no mutex while it logs
		e.process.awaitResume(nil)
	}
	if strings.HasSuffix(r.Message, "Installed remote snapshot") {
		probe.Count(probe.SnapshotInstall)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.said[r.Message]++
	if strings.HasSuffix(r.Message, "election won") { // says raft, before it does anything as a leader
		r.Attrs(func(a slog.Attr) bool {
			if a.Key == "term" {
				e.process.ledger.elected(e.process.id, a.Value.Uint64())
			}
			return true
		})
	}
	return nil
}

// Enabled implements slog.Handler.
func (ear) Enabled(context.Context, slog.Level) bool { return true }

// WithAttrs implements slog.Handler.
func (e ear) WithAttrs([]slog.Attr) slog.Handler { return e }

// WithGroup implements slog.Handler.
func (e ear) WithGroup(string) slog.Handler { return e }
