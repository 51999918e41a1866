package raftlog

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"
)

// Of a run of messages the operator sees one warning: information, repeats, harmless warnings, and everything that comes
// after Silence are left out.
func TestOnlyWarningsThatMatterAreShown(t *testing.T) {
	var out bytes.Buffer
	l := New(slog.New(slog.NewTextHandler(&out, nil)))
	named := l.Named("raft").With("node", "n1").Named("part")
	named.Info("took a snapshot")
	named.Error("failed to contact", "peer", "n2", "err", "EOF")
	named.Error("failed to contact", "peer", "n2")
	l.Named("raft").Warn("failed to get previous log")
	l.Named("transport").Error("failed to flush response", "error", "broken pipe")
	l.Silence()
	l.Named("raft").Warn("connection closed")
	l.WarnSometimes("disk", "the disk is full")
	got := out.String()
	if strings.Count(got, "\n") != 1 || !strings.Contains(got, `level=WARN msg="raft.part: failed to contact" node=n1 peer=n2 error=EOF`) {
		t.Errorf("log:\n%s", got)
	}
}

func TestWarningIsRepeatedAfterTenSeconds(t *testing.T) {
	l, start := limiter{last: make(map[string]time.Time)}, time.Now()
	for _, step := range []struct {
		after time.Duration
		shown bool
	}{{0, true}, {time.Second, false}, {9 * time.Second, false}, {10 * time.Second, true}, {11 * time.Second, false}} {
		if got := l.allow("failed to contact", start.Add(step.after)); got != step.shown {
			t.Errorf("after %v: shown %v, want %v", step.after, got, step.shown)
		}
	}
}
