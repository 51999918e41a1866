package changelog

import (
	"errors"
	"os"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/replica/disk"
)

// Capture makes the writer end a block at the end of the window, for a snapshot. The caller holds the state, and calls Sync
// before the snapshot counts.
func (l *Log) Capture(w *feed.Window) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.window == w {
		l.endBlockAt(w.Last())
	}
}

// Sync makes the files durable up to the last Capture. It waits only briefly for a writer that hangs, and reports a failure
// itself: a snapshot matters more than the files.
func (l *Log) Sync() {
	l.mu.Lock()
	reached := l.reached
	l.mu.Unlock()
	if reached != nil && l.Health().Failure == "" {
		select {
		case <-reached:
		case <-l.stopped:
		case <-time.After(hangsAfter):
		}
	}
	l.mu.Lock()
	paths := l.unsynced
	l.unsynced = make(map[string]bool)
	l.mu.Unlock()
	if len(paths) == 0 {
		return
	}
	paths[l.dir], paths[l.cfg.Dir] = true, true
	for path := range paths {
		if err := disk.SyncDir(path); err != nil && !errors.Is(err, os.ErrNotExist) {
			l.cfg.Logger.Warn("the change log on disk cannot be synced: a power cut may shorten it", "error", err)
		}
	}
}
