package disk

import (
	"log/slog"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft-wal/types"
)

// Workaround: raft-wal deletes the files that a snapshot made obsolete while it holds the lock that appends need. A file
// system can take 20 ms to free a file of 64 MB.
//
// Without it writes of clients wait for these deletions. No issue of raft-wal is known. Delete this file when raft-wal
// deletes outside of its lock.

// backgroundDelete is a file system that deletes files in the background. Nothing depends on when a file is gone: raft-wal
// never uses a name twice, and deletes files that it does not know when it is opened.
type backgroundDelete struct {
	types.VFS
	logger  *slog.Logger
	running sync.WaitGroup
	oneFile sync.Mutex // held while a file is deleted, so that they go one after the other
}

// Delete implements types.VFS. It returns at once and never fails.
func (b *backgroundDelete) Delete(dir, name string) error {
	b.running.Go(func() {
		b.oneFile.Lock()
		defer b.oneFile.Unlock()
		defer release(holdLarge(filepath.Join(dir, name)))
		if err := b.VFS.Delete(dir, name); err != nil {
			b.logger.Warn("an obsolete log file was not deleted; the next start deletes it", "file", name, "error", err)
		}
	})
	return nil
}

// wait returns when every file is deleted.
func (b *backgroundDelete) wait() { b.running.Wait() }
