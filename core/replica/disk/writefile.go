package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// WriteFile writes a small file so that a power cut leaves all of it or nothing.
func WriteFile(name, content string) error {
	f, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+".*")
	if err != nil {
		return err
	}
	_, err = f.WriteString(content)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return Rename(f.Name(), name)
}

// Rename gives a finished file its name, and makes the name durable. When that fails, the file is deleted.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return errors.Join(err, os.Remove(from))
	}
	return SyncDir(filepath.Dir(to))
}

// ErrCannotSync is in the error of SyncDir when the file system has no such operation, as on some SMB and FUSE mounts.
var ErrCannotSync = errors.New("this file system cannot sync a folder, so it is not safe for a data folder")

// SyncDir makes the names of the files in a folder durable.
func SyncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	if err = f.Sync(); errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		err = fmt.Errorf("%w: %w", err, ErrCannotSync)
	}
	return errors.Join(err, f.Close())
}

// DropCached makes the next reads of a file come from the disk, where the kernel allows that.
func DropCached(path string) {
	if f, err := os.Open(path); err == nil {
		dropCached(f)
		_ = f.Close() // nothing was written
	}
}
