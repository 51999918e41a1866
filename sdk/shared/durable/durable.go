// Package durable writes files so that a crash leaves the old or the new content.
//
// Windows, and some SMB and FUSE mounts, cannot sync a directory. A file there is as safe as it can be once its content is
// synced, so that is no failure.
package durable

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
)

// WriteFile creates or replaces a file.
func WriteFile(name string, data []byte, mode fs.FileMode) error {
	temp, err := Stage(name, data, mode)
	if err != nil {
		return err
	}
	return Rename(temp, name)
}

// Stage writes the next content of a file to a temporary file beside it, for [Rename]. The umask does not change the mode.
func Stage(name string, data []byte, mode fs.FileMode) (temp string, err error) {
	f, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+".*")
	if err != nil {
		return "", err
	}
	_, err = f.Write(data)
	if err == nil && mode != 0o600 { // the mode of CreateTemp, which also works where a file system has no modes
		err = f.Chmod(mode)
	}
	if err := Finish(f, err); err != nil {
		return "", err
	}
	return f.Name(), nil
}

// Create writes a file that must not exist yet, and that only its owner can read. A crash may leave a part of the file, but
// an error does not.
func Create(name string, data []byte) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err := Finish(f, err); err != nil {
		return err
	}
	return syncNew(name)
}

// Finish syncs and closes a new file. If that fails, or the caller passes the error of its writes, Finish deletes the file.
func Finish(f *os.File, err error) error {
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}

// Rename gives a finished file its name, and syncs the directory. After an error the name from does not exist.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return errors.Join(err, os.Remove(from))
	}
	if err := SyncDir(filepath.Dir(to)); err != nil {
		return fmt.Errorf("%s has its new content, but a power cut may bring back the old one: %w", to, err)
	}
	return nil
}

// RenameNew is Rename for a name that no file has yet. After an error neither name exists.
func RenameNew(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return errors.Join(err, os.Remove(from))
	}
	return syncNew(to)
}

// syncNew syncs the directory of a new file, or deletes the file, which would stop a second try.
func syncNew(name string) error {
	if err := SyncDir(filepath.Dir(name)); err != nil {
		return errors.Join(err, os.Remove(name))
	}
	return nil
}

// syncDir is replaced by tests.
var syncDir = (*os.File).Sync

// SyncDir makes the names in a directory durable, if its file system can.
func SyncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	err = syncDir(f)
	if runtime.GOOS == "windows" || errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		err = nil
	}
	return errors.Join(err, f.Close())
}
