package core

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/internal/blockfiles"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
)

// blockDisk is a disk on which only the change log and the earlier revisions take space.
type blockDisk struct {
	*disktest.Disk
	size int64
}

func (d blockDisk) FreeBytes(dir string) (uint64, error) {
	return uint64(max(d.size-bytesIn(dir, "changes")-bytesIn(dir, "revisions"), 0)), nil
}

func bytesIn(dir, folder string) (sum int64) {
	entries, _ := os.ReadDir(filepath.Join(dir, folder))
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			sum += info.Size()
		}
	}
	return sum
}

// The settings let each folder take more than the disk has. Both end with a quarter of it, and all writes succeed.
func TestChangeLogAndRevisionsShareHalfOfTheDisk(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const usable = 800_000
		cfg := smallPast(t)
		cfg.FeedDiskBytes, cfg.MinFree, cfg.Disk = 1<<20, 1<<20, blockDisk{disktest.New(), 1<<20 + usable}
		m := newPastModel(t, openNode(t, cfg), 1)
		for range 150 {
			m.write(putData("/a", m.noise(4000)))
		}
		time.Sleep(3 * blockfiles.Interval)
		changes, revisions := bytesIn(cfg.Dir, "changes"), bytesIn(cfg.Dir, "revisions")
		if changes+revisions > usable/2 || min(changes, revisions) < usable/5 {
			t.Errorf("of %d bytes, the change log takes %d and the revisions %d", usable, changes, revisions)
		}
	})
}
