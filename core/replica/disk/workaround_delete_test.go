package disk

import (
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/replica/disk/disktest"
)

// slowDelete is a disk that deletes files only when proceed is closed, or after a minute.
type slowDelete struct {
	*disktest.Disk
	proceed chan struct{}
}

func (d slowDelete) Delete(dir, name string) error {
	select {
	case <-d.proceed:
	case <-time.After(time.Minute):
	}
	return d.Disk.Delete(dir, name)
}

// A snapshot has made the first files of the log obsolete, and the disk takes long to delete them. An append does not
// wait for that. Close does, so the files are gone afterwards.
func TestAppendDoesNotWaitForDeletedFiles(t *testing.T) {
	d := slowDelete{disktest.New(), make(chan struct{})}
	s := mustOpen(t, Config{Dir: t.TempDir(), SegmentSize: 256, FileSystem: d})
	for i := range uint64(30) {
		mustStore(t, s, i+1, i+1)
	}
	before := len(d.Files())
	if err := s.DeleteRange(1, 25); err != nil {
		t.Fatal(err)
	}
	mustStore(t, s, 31, 31)
	if got := len(d.Files()); got < before {
		t.Errorf("%d of %d files are left, want all: the disk has deleted none yet", got, before)
	}
	close(d.proceed)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if got := len(d.Files()); got > before/2 {
		t.Errorf("%d of %d files are left after Close, want less than half", got, before)
	}
}
