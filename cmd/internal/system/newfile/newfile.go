// Package newfile makes the names of the files that commands write durable, wherever the user puts them. Some SMB and FUSE
// mounts cannot sync a folder. A file there is as safe as it can be once its content is synced, so that is no failure.
package newfile

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/grove-coordination/grove/core/replica/disk"
)

// syncDir is replaced by tests.
var syncDir = disk.SyncDir

// SyncDir makes the names in a folder durable, if its file system can.
func SyncDir(dir string) error {
	if err := syncDir(dir); !errors.Is(err, disk.ErrCannotSync) {
		return err
	}
	return nil
}

// Rename gives a finished file a name that no file has yet. After an error neither name exists.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return errors.Join(err, os.Remove(from))
	}
	if err := SyncDir(filepath.Dir(to)); err != nil {
		return errors.Join(err, os.Remove(to))
	}
	return nil
}
