package changelog

import (
	"fmt"
	"log/slog"
	"sync"
	"time"
)

// hangsAfter is the time after which a step of the writer counts as hanging.
const hangsAfter = 5 * time.Second

// Health says how the files are, and what has happened to them since the start.
type Health struct {
	Bytes      int64  // on disk
	Failure    string // why nothing is written now; "" if all is well
	Holes      uint64 // how often the files had to begin again, because they were not written in time
	Damaged    uint64 // how often damage has made the log begin later
	LastDamage string // "" for none
}

// health collects and logs the troubles of a Log.
type health struct {
	logger *slog.Logger

	mu             sync.Mutex // guards all below; no other lock is taken under it
	busy           time.Time  // when the writer began its present step; zero while it rests
	failure        error
	shortened      bool // it has been logged that the disk limits the files
	holes, damaged uint64
	lastDamage     string
}

// Health returns how the files are.
func (l *Log) Health() Health {
	stored := measure(l.blocks()).stored
	h := &l.health
	h.mu.Lock()
	defer h.mu.Unlock()
	report := Health{Bytes: stored, Holes: h.holes, Damaged: h.damaged, LastDamage: h.lastDamage}
	switch {
	case !h.busy.IsZero() && time.Since(h.busy) >= hangsAfter:
		report.Failure = fmt.Sprintf("the disk has not answered for %v", time.Since(h.busy).Round(time.Second))
	case h.failure != nil:
		report.Failure = h.failure.Error()
	}
	return report
}

func (h *health) beginStep() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.busy = time.Now()
}

// endWork records that the writer rests, and why if it has failed.
func (h *health) endWork(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err != nil && h.failure == nil {
		h.logger.Error("the change log cannot be written to disk: the server keeps trying", "error", err)
	} else if err == nil && h.failure != nil {
		h.logger.Info("the change log is written to disk again")
	}
	h.busy, h.failure = time.Time{}, err
}

func (h *health) noteShortened(room int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.shortened {
		h.shortened = true
		h.logger.Warn("the change log on disk is shorter than its limit, to leave room on the disk", "bytes", max(room, 0))
	}
}

func (h *health) noteHole(after int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.holes++
	h.logger.Error("the change log was not written to disk in time, and begins again: readers of older changes get an error", "written", after)
}

func (h *health) noteDamage(cause error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.damaged, h.lastDamage = h.damaged+1, cause.Error()
	h.logger.Error("the change log on disk is damaged, and now begins after the damage: readers of older changes get an error", "error", cause)
}
