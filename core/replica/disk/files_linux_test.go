package disk

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// Like some SMB and FUSE mounts, /proc answers the sync of a folder with EINVAL.
func TestSyncDirNamesAFileSystemThatCannotSync(t *testing.T) {
	if err := SyncDir("/proc"); !errors.Is(err, ErrCannotSync) {
		t.Errorf("SyncDir returns %v", err)
	}
}

// A file that a follower or a backup may still read keeps its content.
func TestOnlyUnreachableFilesShrink(t *testing.T) {
	for what, want := range map[string]int{"deleted": 2, "kept": 0, "linked": 0, "open": 0} {
		name := filepath.Join(t.TempDir(), "file")
		err := errors.Join(os.WriteFile(name, nil, 0o600), os.Truncate(name, 3*shrinkStep))
		held := holdLarge(name)
		switch what {
		case "linked":
			err = errors.Join(err, os.Link(name, name+".backup"))
		case "open":
			reader, failed := os.Open(name)
			err = errors.Join(err, failed)
			t.Cleanup(func() { _ = reader.Close() })
		}
		if what != "kept" {
			err = errors.Join(err, os.Remove(name))
		}
		if got := release(held); err != nil || got != want {
			t.Errorf("%s: %d steps, want %d; %v", what, got, want, err)
		}
	}
}

// TestReserve: when everything else has used up the descriptors of the process, the log still makes a file.
func TestReserve(t *testing.T) {
	var before unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	if err := reserveDescriptors(before.Max - min(100, before.Max/2)); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := reserveDescriptors(0); err != nil {
			t.Error(err)
		}
	}()
	dir := t.TempDir()
	var err error
	for err == nil {
		var f *os.File
		if f, err = os.Open(dir); err == nil {
			defer f.Close()
		}
	}
	if !errors.Is(err, syscall.EMFILE) {
		t.Fatal(err)
	}
	if err := patiently(func() error { return os.WriteFile(filepath.Join(dir, "log"), nil, 0o600) }); err != nil {
		t.Errorf("the log has no descriptor: %v", err)
	}
	if _, err := os.Open(dir); !errors.Is(err, syscall.EMFILE) {
		t.Errorf("the reserve is open to everything else: %v", err)
	}
}
