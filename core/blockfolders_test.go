package core

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/internal/blockfiles"
	"github.com/grove-coordination/grove/core/replica/disk"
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

// slowRevisions is a cipher that delays each block of the revisions until the change log has measured the disk again.
type slowRevisions struct{ testKeys }

func (c slowRevisions) Encrypt(plain, context []byte) ([]byte, error) {
	if bytes.HasPrefix(context, []byte("GREV")) {
		time.Sleep(2 * blockfiles.Interval)
	}
	return c.testKeys.Encrypt(plain, context)
}

// The settings let each folder take more than the disk has. Both end with a quarter of it, and all writes succeed.
func TestChangeLogAndRevisionsShareHalfOfTheDisk(t *testing.T) {
	simulate(t, func(t *testing.T) { checkSharedDisk(t, nil, 3*blockfiles.Interval) })
}

// The revisions fall behind by more than the disk has, and the change log measures the disk after each of their blocks.
func TestChangeLogKeepsItsShareWhileRevisionsWriteABacklog(t *testing.T) {
	simulate(t, func(t *testing.T) { checkSharedDisk(t, slowRevisions{testKeys{"a"}}, 300*blockfiles.Interval) })
}

// checkSharedDisk writes more than a small disk can hold, waits, and checks the sizes of both directories.
func checkSharedDisk(t *testing.T, cipher disk.Cipher, wait time.Duration) {
	const usable = 800_000
	cfg := smallPast(t)
	cfg.FeedDiskBytes, cfg.MinFree, cfg.Disk, cfg.Cipher = 1<<20, 1<<20, blockDisk{disktest.New(), 1<<20 + usable}, cipher
	m := newPastModel(t, openNode(t, cfg), 1)
	for range 150 {
		m.write(putData("/a", m.noise(4000)))
	}
	time.Sleep(wait)
	changes, revisions := bytesIn(cfg.Dir, "changes"), bytesIn(cfg.Dir, "revisions")
	if changes+revisions > usable/2 || min(changes, revisions) < usable/5 {
		t.Errorf("of %d bytes, the change log takes %d and the revisions %d", usable, changes, revisions)
	}
}
