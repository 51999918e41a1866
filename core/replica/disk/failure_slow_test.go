//go:build slow

package disk

import (
	"errors"
	"os"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/raft-wal/types"

	"github.com/grove-coordination/grove/core/replica/disk/disktest"
)

// scarce is a file system that makes no file while attempts are left that fail.
type scarce struct {
	*disktest.Disk
	failing  atomic.Int64
	err      error
	leftover bool // a failed attempt leaves the file behind
}

// Create implements types.VFS.
func (s *scarce) Create(dir, name string, size uint64) (types.WritableFile, error) {
	if s.failing.Add(-1) < 0 {
		return s.Disk.Create(dir, name, size)
	}
	if s.leftover {
		if _, err := s.Disk.Create(dir, name, 0); err != nil {
			return nil, err
		}
		return nil, s.err
	}
	return nil, &os.PathError{Op: "open", Path: name, Err: s.err}
}

// TestShortagePasses: when the log cannot open its next file because descriptors or memory are short, it retries. When
// the shortage lasts, the log fails with an error that says what it is. A disk that is broken fails at once.
// It runs on real time, because raft-wal holds a mutex during the pauses between the attempts.
func TestShortagePasses(t *testing.T) {
	for _, test := range []struct {
		what     string
		err      error
		attempts int64
		leftover bool
		fails    bool
		shortage bool
	}{
		{"no descriptor in the process", syscall.EMFILE, 3, false, false, false},
		{"no descriptor in the machine", syscall.ENFILE, 3, false, false, false},
		{"no memory to allocate the file", syscall.ENOMEM, 3, true, false, false},
		{"interrupted", syscall.EINTR, 1, true, false, false},
		{"for ever", syscall.EMFILE, 1 << 40, false, true, true},
		{"broken disk", syscall.EIO, 1, false, true, false},
	} {
		t.Run(test.what, func(t *testing.T) {
			d := &scarce{Disk: disktest.New(), err: test.err, leftover: test.leftover}
			s := mustOpen(t, Config{Dir: t.TempDir(), FileSystem: d})
			mustStore(t, s, 1, 1)
			files, last := len(d.Files()), uint64(1)
			d.failing.Store(test.attempts)
			for ; len(d.Files()) == files && s.Err() == nil && last < 10_000; last++ {
				if s.StoreLogs(entries(last+1, last+1)) != nil {
					break
				}
			}
			err := s.Err()
			if (err != nil) != test.fails || IsShortage(err) != test.shortage || test.fails && !errors.Is(err, test.err) {
				t.Errorf("after %d entries: %v", last, err)
			}
			if err := s.Close(); err != nil {
				t.Error(err)
			}
		})
	}
}
