package offline

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// IsLostAndFound reports whether an entry is the folder lost+found, which the root of a new ext4 volume has. It belongs to
// the file system, and often only root may read it.
func IsLostAndFound(entry fs.DirEntry) bool { return entry.IsDir() && entry.Name() == "lost+found" }

// contents lists a folder without lost+found.
func contents(dir string) ([]fs.DirEntry, error) {
	entries, err := os.ReadDir(dir)
	return slices.DeleteFunc(entries, IsLostAndFound), err
}

// Vacant returns an error if a folder is neither missing nor empty, so that no data can be restored into it.
func Vacant(dir string) error {
	there, err := contents(dir)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err == nil && len(there) > 0:
		return fmt.Errorf("%s is not empty: move its contents away, or restore into another directory", dir)
	}
	return err
}

// empty deletes the contents of a folder, and with all the folder too.
func empty(dir string, all bool) error {
	if all {
		return os.RemoveAll(dir)
	}
	entries, err := contents(dir)
	for _, entry := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, entry.Name())))
	}
	return err
}
