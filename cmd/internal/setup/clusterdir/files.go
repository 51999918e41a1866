package clusterdir

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
)

// Only files without a secret are readable by others. The folders are not.
const (
	secretMode fs.FileMode = 0o600
	publicMode fs.FileMode = 0o644
	folderMode fs.FileMode = 0o700
)

// file is the future content of one file.
type file struct {
	name string // below the folder, with slashes
	data []byte // nil deletes the file
	mode fs.FileMode
}

// files collects changes of the files below a folder, and writes them in the order in which they were made.
type files struct {
	dir     string
	pending []file
}

func (f *files) path(name string) string { return filepath.Join(f.dir, filepath.FromSlash(name)) }

func (f *files) put(name string, data []byte, mode fs.FileMode) {
	f.pending = append(f.pending, file{name, data, mode})
}

func (f *files) remove(name string) { f.put(name, nil, 0) }

// exists reports whether a file will exist after the pending changes.
func (f *files) exists(name string) bool {
	for _, p := range slices.Backward(f.pending) {
		if p.name == name {
			return p.data != nil
		}
	}
	_, err := os.Lstat(f.path(name))
	return err == nil
}

// subfolders returns the sorted names of the folders that a top folder will have after the pending changes.
func (f *files) subfolders(top string) (names []string, err error) {
	entries, err := os.ReadDir(f.path(top))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, entry := range entries {
		if entry.IsDir() {
			names = append(names, entry.Name())
		}
	}
	for _, p := range f.pending {
		if folder := path.Dir(p.name); path.Dir(folder) == top && p.data != nil {
			names = append(names, path.Base(folder))
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// write makes the pending changes, and returns the sorted names of the files that have got a new content.
func (f *files) write() (written []string, err error) {
	for _, p := range f.pending {
		target := f.path(p.name)
		if p.data == nil {
			if err := os.Remove(target); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, err
			}
			_ = os.Remove(filepath.Dir(target)) // succeeds only after the last file
			continue
		}
		if old, err := os.ReadFile(target); err == nil && bytes.Equal(old, p.data) {
			continue
		}
		if err := replaceFile(target, p.data, p.mode); err != nil {
			return nil, err
		}
		written = append(written, p.name)
	}
	slices.Sort(written)
	return written, nil
}

// replaceFile writes a file so that a server, or a crash, finds either its old or its new content.
func replaceFile(target string, data []byte, mode fs.FileMode) error {
	if err := os.MkdirAll(filepath.Dir(target), folderMode); err != nil {
		return err
	}
	temp, err := os.CreateTemp(filepath.Dir(target), ".new-*") // has mode 0600
	if err != nil {
		return err
	}
	_, err = temp.Write(data)
	if err = errors.Join(err, temp.Chmod(mode), temp.Sync(), temp.Close()); err == nil {
		err = os.Rename(temp.Name(), target)
	}
	if err != nil {
		_ = os.Remove(temp.Name())
	}
	return err
}
