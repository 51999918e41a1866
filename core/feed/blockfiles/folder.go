package blockfiles

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	// Interval is the time between two rounds of a writer that nobody wakes, and between two attempts after a failure.
	Interval = time.Second
	// MaxReads is the number of blocks that the readers of a folder load at the same time.
	MaxReads = 4
	// Unfinished ends the name of a file that is being written.
	Unfinished = ".new"
)

// Kind names a folder, on disk and in the server's log.
type Kind struct {
	Name    string // in the data folder
	Subject string // what the files hold, such as "the change log"
	Damage  string // the line of the log that says what a damaged file means for readers
}

// Folder is one folder of blocks. Many goroutines may use it at once.
type Folder struct {
	Path   string
	Cipher disk.Cipher // nil: clear text

	kind   Kind
	disk   *Disk
	logger *slog.Logger
	wake   chan struct{} // of capacity one: the writer has work
	reads  chan struct{} // has a token for each block that a reader loads

	mu       sync.Mutex      // guards all below
	unsynced map[string]bool // the paths of the files that were written since the last Sync
	health   Health
	busy     time.Time // when the writer began its present step; zero while it rests
}

// Owner has the functions that Run calls.
type Owner struct {
	Tick   func(now time.Time)             // runs once in an Interval, before Write
	Write  func(context.Context) (ok bool) // writes what is due, and deletes what exceeds a limit
	Blocks iter.Seq[Block]                 // yields the blocks on disk, for one scrub
}

// Run writes and checks the files until ctx ends. After a failed write it ignores Wake until the next tick.
func (f *Folder) Run(ctx context.Context, owner Owner) {
	var scrubbing sync.WaitGroup
	defer scrubbing.Wait()
	scrubbing.Go(func() { f.scrubAtIntervals(ctx, owner.Blocks) })
	ticker := time.NewTimer(sleep.ToNext(Interval))
	defer ticker.Stop()
	for wake := f.wake; ; {
		select {
		case <-ctx.Done():
			return
		case <-wake:
		case now := <-ticker.C:
			ticker.Reset(sleep.ToNext(Interval))
			owner.Tick(now)
		}
		wake = f.wake
		ok := owner.Write(ctx)
		if !ok {
			wake = nil
		}
	}
}

// Wake makes Run call the writer. It does not wait.
func (f *Folder) Wake() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// BeginRead waits until fewer than MaxReads readers load a block. Unless it fails, the caller calls EndRead.
func (f *Folder) BeginRead(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	select {
	case f.reads <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// EndRead lets the next reader load a block.
func (f *Folder) EndRead() { <-f.reads }

// NoteWritten adds a file to those that the next Sync makes durable.
func (f *Folder) NoteWritten(path string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.unsynced[path] = true
}

// Unsynced reports whether a file was written since the last Sync.
func (f *Folder) Unsynced() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.unsynced) > 0
}

// Sync makes the written files and their names durable. It only logs a failure: a snapshot matters more than the files.
func (f *Folder) Sync() {
	f.mu.Lock()
	paths := f.unsynced
	f.unsynced = make(map[string]bool)
	f.mu.Unlock()
	if len(paths) == 0 {
		return
	}
	paths[f.Path], paths[f.disk.cfg.Dir] = true, true
	for path := range paths {
		if err := disk.SyncDir(path); err != nil && !errors.Is(err, os.ErrNotExist) {
			f.logger.Warn(f.kind.Subject+" cannot be synced: a power cut may destroy the newest files", "error", err)
		}
	}
}
