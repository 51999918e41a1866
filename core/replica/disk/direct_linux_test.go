package disk

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/fs"
	"golang.org/x/sys/unix"
)

// directFolder makes a folder whose log files get direct writes, or skips the test. Many systems keep /tmp in memory.
func directFolder(t *testing.T) string {
	t.Helper()
	for _, parent := range []string{os.TempDir(), "/var/tmp"} {
		var system unix.Statfs_t
		if unix.Statfs(parent, &system) != nil || system.Type != unix.EXT4_SUPER_MAGIC && system.Type != unix.XFS_SUPER_MAGIC {
			continue
		}
		dir, err := os.MkdirTemp(parent, "grove-direct-")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = os.RemoveAll(dir) })
		return dir
	}
	t.Skip("no folder for temporary files is on ext4 or XFS")
	return ""
}

func TestDirectWritesAreSyncedAndGoToTheOpenFile(t *testing.T) {
	dir := directFolder(t)
	name := filepath.Join(dir, "log")
	log, err := fs.New().Create(dir, "log", 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	w := newDirectWriter(log, name)
	if w.size != 1<<20 || !w.begin(0, 0) {
		t.Fatal("the file gets no direct writes")
	}
	const want = unix.O_DIRECT | unix.O_DSYNC
	if flags, err := unix.FcntlInt(w.file.(*os.File).Fd(), unix.F_GETFL, 0); err != nil || flags&want != want {
		t.Errorf("the descriptor has the flags %#o, want %#o among them; error %v", flags, want, err)
	}
	for _, err := range []error{w.stop(), os.Remove(name), os.WriteFile(name, nil, 0o600)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	if w.begin(0, 0) {
		t.Error("direct writes go to another file of the same name")
	}
}

func TestSmallAppendsToALogFileAreDirect(t *testing.T) {
	vfs := &files{VFS: fs.New(), failure: &failure{onFirst: func() {}}, onSync: func(time.Duration) {}}
	log, err := vfs.Create(directFolder(t), "log", 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	for i := range int64(smallInARow + 1) {
		_, err := log.WriteAt(make([]byte, 100), 100*i)
		if err = errors.Join(err, log.Sync()); err != nil {
			t.Fatal(err)
		}
	}
	if !log.(*file).durable {
		t.Error("the last append went through the page cache")
	}
}

// A reader keeps bringing the end of the log into the page cache, while direct and buffered appends take turns.
func TestReadsSeeDirectWrites(t *testing.T) {
	cfg := Config{Dir: directFolder(t), SegmentSize: 256 << 10}
	s := mustOpen(t, cfg)
	mustStore(t, s, 1, 1)
	var done atomic.Bool
	var reader sync.WaitGroup
	stop := func() { done.Store(true); reader.Wait() }
	defer stop()
	reader.Go(func() {
		for !done.Load() {
			var got raft.Log
			last, _ := s.WAL.LastIndex()
			if err := s.WAL.GetLog(last, &got); err != nil || !bytes.Equal(got.Data, entries(last, last)[0].Data) {
				t.Errorf("entry %d: %q, %v", last, got.Data, err)
				return
			}
		}
	})
	last := uint64(1)
	for range 20 {
		mustStore(t, s, last+1, last+200)
		last += 200
		for range 3 * smallInARow {
			last++
			mustStore(t, s, last, last)
		}
	}
	stop()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	checkEntries(t, mustOpen(t, cfg), 1, last)
}
