package changelog

import (
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/feed/blockfiles"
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

// Sync makes the files durable up to the last Capture. It waits only briefly for a writer that hangs.
func (l *Log) Sync() {
	l.mu.Lock()
	reached := l.reached
	l.mu.Unlock()
	if reached != nil && l.folder.Health().Failure == "" {
		select {
		case <-reached:
		case <-l.stopped:
		case <-time.After(blockfiles.HangsAfter):
		}
	}
	l.folder.Sync()
}
