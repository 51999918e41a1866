//go:build unix

package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// A replaced file has the new content and mode before its directory is synced, and no temporary file stays.
func TestWriteFile(t *testing.T) {
	t.Cleanup(func() { syncDir = (*os.File).Sync })
	dir := t.TempDir()
	name := filepath.Join(dir, "file")
	for _, mode := range []fs.FileMode{0o666, 0o600, 0o700} {
		var synced []byte
		syncDir = func(f *os.File) (err error) {
			synced, err = os.ReadFile(filepath.Join(f.Name(), "file"))
			return err
		}
		if err := WriteFile(name, []byte(mode.String()), mode); err != nil {
			t.Fatal(err)
		}
		found, _ := os.ReadDir(dir)
		if info, err := os.Stat(name); err != nil || info.Mode() != mode || string(synced) != mode.String() || len(found) != 1 {
			t.Errorf("mode %v: %v, %v; the sync saw %q, and the directory has %v", mode, info, err, synced, found)
		}
	}
}

// A file gets its name also in a directory that cannot be synced. When a sync fails, no new file stays that would stop a
// second try, and a file that has replaced another stays.
func TestTheSyncOfTheDirectoryFails(t *testing.T) {
	t.Cleanup(func() { syncDir = (*os.File).Sync })
	for what, test := range map[string]struct {
		write func(name string) error
		stays bool
	}{
		"WriteFile": {func(name string) error { return WriteFile(name, nil, 0o600) }, true},
		"Create":    {func(name string) error { return Create(name, nil) }, false},
		"RenameNew": {func(name string) error {
			temp, err := Stage(name, nil, 0o600)
			return errors.Join(err, RenameNew(temp, name))
		}, false},
	} {
		for cause, succeeds := range map[error]bool{nil: true, syscall.EINVAL: true, syscall.ENOTSUP: true, syscall.EIO: false} {
			syncDir = func(*os.File) error { return cause }
			dir := t.TempDir()
			err := test.write(filepath.Join(dir, "file"))
			if found, _ := os.ReadDir(dir); (err == nil) != succeeds || (len(found) > 0) != (succeeds || test.stays) {
				t.Errorf("the sync returns %v: %s returns %v and leaves %v", cause, what, err, found)
			}
		}
	}
}

func TestAFailureChangesNothing(t *testing.T) {
	dir := t.TempDir()
	name, taken := filepath.Join(dir, "file"), filepath.Join(dir, "directory")
	if err := errors.Join(Create(name, []byte("old")), os.Mkdir(taken, 0o700)); err != nil {
		t.Fatal(err)
	}
	if err := Create(name, []byte("new")); !errors.Is(err, fs.ErrExist) {
		t.Errorf("a second Create: %v", err)
	}
	if err := WriteFile(taken, nil, 0o600); err == nil {
		t.Error("a file has replaced a directory")
	}
	f, err := os.CreateTemp(dir, "")
	if err != nil {
		t.Fatal(err)
	}
	if err := Finish(f, syscall.ENOSPC); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("a full disk: %v", err)
	}
	content, _ := os.ReadFile(name)
	if found, _ := os.ReadDir(dir); len(found) != 2 || string(content) != "old" {
		t.Errorf("the directory has %v, and the file %q", found, content)
	}
}
