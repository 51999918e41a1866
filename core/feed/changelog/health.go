package changelog

import "github.com/grove-coordination/grove/core/feed/blockfiles"

// Health says how the files are, and what has happened to them since the start.
type Health struct {
	blockfiles.Health
	Bytes int64  // on disk
	Holes uint64 // how often the files had to begin again, because they were not written in time
}

// Health returns how the files are.
func (l *Log) Health() Health {
	l.mu.Lock()
	defer l.mu.Unlock()
	return Health{Health: l.folder.Health(), Bytes: measure(l.index.blocks).stored, Holes: l.holes}
}

// noteHole counts and logs that the window has dropped what the writer needs. The caller holds mu.
func (l *Log) noteHole() {
	l.holes++
	l.cfg.Logger.Error("the change log was not written to disk in time, and begins again: readers of older changes get an error",
		"written", l.written.zxid)
}

// noteShortened logs once that the disk limits the files.
func (w *writer) noteShortened() {
	if !w.shortened {
		w.shortened = true
		w.cfg.Logger.Warn("the change log on disk is shorter than its limit, to leave room on the disk", "bytes", max(w.room, 0))
	}
}
