package denialcount

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/coretest/ciphertest"
	"github.com/grove-coordination/grove/core/replica/disk"
)

func load(dir string, cipher disk.Cipher) *File[int] {
	f := &File[int]{Table: New[int](), Dir: dir, Cipher: cipher, Logger: slog.New(slog.DiscardHandler)}
	f.Load(func(string) bool { return true })
	return f
}

func TestFileFollowsTheKeyOfTheDirectory(t *testing.T) {
	f := load(t.TempDir(), nil)
	f.Table.Add(denial("", "web", "", "/a", "secret"))
	f.Flush()
	for _, keys := range []ciphertest.Keys{{"old"}, {"new", "old"}, {"new"}} {
		if s := load(f.Dir, keys).Table.Snapshot(); len(s.Rows) != 1 {
			t.Fatalf("with the keys %v: %+v", keys, s)
		}
	}
	for range 2 {
		if s := load(f.Dir, nil).Table.Snapshot(); len(s.Rows) > 0 || s.LostAt == 0 {
			t.Errorf("without a key: %+v", s)
		}
	}
}

func TestFailedSaveIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := load(filepath.Join(t.TempDir(), "late"), nil)
		go f.Run(t.Context())
		f.Table.Add(denial("", "web", "", "/a", "r"))
		synctest.Wait()
		if err := os.Mkdir(f.Dir, 0o700); err != nil {
			t.Fatal(err)
		}
		time.Sleep(saveInterval)
		synctest.Wait()
		if s := load(f.Dir, nil).Table.Snapshot(); len(s.Rows) != 1 {
			t.Errorf("after a crash: %+v", s)
		}
	})
}

func TestEncryptedDirectoryKeepsNoClearText(t *testing.T) {
	f := load(t.TempDir(), nil)
	f.Table.Add(denial("", "web", "", "/a", "secret"))
	f.Flush()
	if err := os.Link(f.path(), f.path()+".123"); err != nil {
		t.Fatal(err)
	}
	f.Cipher = ciphertest.Keys{"new"}
	f.Load(func(key string) bool { return key != "" })
	if s := f.Table.Snapshot(); len(s.Rows) > 0 || s.LostAt == 0 {
		t.Errorf("the member trusts the clear text: %+v", s)
	}
	if files, _ := os.ReadDir(f.Dir); len(files) != 1 {
		t.Errorf("the directory has %v", files)
	}
}
