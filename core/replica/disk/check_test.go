package disk

import (
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/replica/disk/disktest"
)

// readFile reads a file of the fake disk.
func readFile(t *testing.T, d *disktest.Disk, name string) []byte {
	t.Helper()
	r, err := d.OpenReader("", name)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	data, err := io.ReadAll(io.NewSectionReader(r, 0, math.MaxInt64))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// A full file of a log is missing. The store refuses the log and names the file.
func TestMissingFullFileIsDamage(t *testing.T) {
	d := disktest.New()
	cfg := Config{Dir: t.TempDir(), FileSystem: d, SegmentSize: 512}
	s := mustOpen(t, cfg)
	fillFile(t, s, d)
	full := d.Files()[0]
	if err := errors.Join(s.Close(), d.Delete("", full)); err != nil {
		t.Fatal(err)
	}
	if _, err := open(cfg); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), full+" is missing") {
		t.Errorf("error %v, want ErrDamaged with the name of the file", err)
	}
}

// readFolder reads the whole log of a stopped node.
func readFolder(dir string) error {
	f, err := OpenFolder(dir)
	if err != nil {
		return err
	}
	for _, entryErr := range f.Entries(1) {
		err = entryErr
	}
	return errors.Join(err, f.Close())
}

// identify opens the store of a node and compares the log with the marker, as a node does when it starts.
func identify(cfg Config) error {
	s, err := open(cfg)
	if err != nil {
		return err
	}
	_, _, err = s.Identity()
	return errors.Join(err, s.Close())
}

// A node has acknowledged an entry, and then its log, or a part of it, is deleted or cut short. The node must not start as
// a new one: it could vote for a leader that lacks the entry. It is refused each time it starts, with advice for the
// operator. Nor can its folder be read as one that is intact.
func TestLostLogIsNotANewLog(t *testing.T) {
	for name, harm := range map[string]func(walDir, file string) error{
		"the log is deleted":      func(walDir, _ string) error { return os.RemoveAll(walDir) },
		"its file is deleted":     func(_, file string) error { return os.Remove(file) },
		"its file is empty":       func(_, file string) error { return os.Truncate(file, 0) },
		"its file is cut short":   func(_, file string) error { return os.Truncate(file, 60) },
		"its file has only zeros": func(_, file string) error { return os.WriteFile(file, make([]byte, 4<<10), 0o600) },
	} {
		t.Run(name, func(t *testing.T) {
			cfg := Config{Dir: t.TempDir()}
			s := mustOpen(t, cfg)
			if err := errors.Join(s.SetCluster(7), s.StoreLogs(entries(1, 1)), s.Mark(7), s.Close(), identify(cfg)); err != nil {
				t.Fatal(err)
			}
			files, err := filepath.Glob(filepath.Join(logDir(cfg.Dir), "*.wal"))
			if err != nil || len(files) != 1 {
				t.Fatalf("log files %q, %v, want one", files, err)
			}
			if err := harm(logDir(cfg.Dir), files[0]); err != nil {
				t.Fatal(err)
			}
			if err := readFolder(cfg.Dir); err == nil {
				t.Error("the folder can be read without an error")
			}
			for start := range 2 {
				if err := identify(cfg); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), RecoveryAdvice) {
					t.Errorf("start %d: error %v, want ErrDamaged with advice", start, err)
				}
			}
		})
	}
}

// deleteFiles deletes all files of a log. A power cut does that to files whose names were never synced.
func deleteFiles(t *testing.T, d *disktest.Disk) {
	t.Helper()
	for _, name := range d.Files() {
		if err := d.Delete("", name); err != nil {
			t.Fatal(err)
		}
	}
}

// A snapshot of the leader replaces the whole log, and raft-wal makes a file for the next entries. While that file is
// empty, a power cut may take it, and the node starts again, also when this happens twice. Once the file has an entry,
// its loss is damage.
func TestOnlyAnEmptyLogMayLoseItsFile(t *testing.T) {
	d := disktest.New()
	cfg := Config{Dir: t.TempDir(), FileSystem: d}
	s := mustOpen(t, cfg)
	if err := errors.Join(s.StoreLogs(entries(1, 3)), s.Mark(7), s.DeleteRange(1, 3), s.Close()); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		deleteFiles(t, d)
		if err := mustOpen(t, cfg).Close(); err != nil {
			t.Fatal(err)
		}
	}
	s = mustOpen(t, cfg)
	if err := errors.Join(s.StoreLogs(entries(4, 5)), s.Close()); err != nil {
		t.Fatal(err)
	}
	deleteFiles(t, d)
	if _, err := open(cfg); !errors.Is(err, ErrDamaged) {
		t.Errorf("the file with entries 4 and 5 is missing: error %v, want ErrDamaged", err)
	}
}

// The power fails right after raft-wal has made the next file, and the file has lost its size. The store makes it again.
// Entries that are then written can be read after a restart.
func TestNextFileWithoutItsSizeIsMadeAgain(t *testing.T) {
	d := disktest.New()
	cfg := Config{Dir: t.TempDir(), FileSystem: d, SegmentSize: 512}
	s := mustOpen(t, cfg)
	last := fillFile(t, s, d)
	// raft-wal can make the next file before StoreLogs notes to which file the last append went.
	if err := errors.Join(s.noteFilled(last), s.Close()); err != nil {
		t.Fatal(err)
	}
	d.Truncate(d.Files()[1], 0)
	s = mustOpen(t, cfg)
	if err := errors.Join(s.StoreLogs(entries(last+1, last+2)), s.Close()); err != nil {
		t.Fatal(err)
	}
	checkEntries(t, mustOpen(t, cfg), 1, last+2)
	if size := len(readFile(t, d, d.Files()[1])); size != 512 {
		t.Errorf("the file has %d bytes, want 512", size)
	}
}
