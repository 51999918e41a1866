package clusterdir

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/grove-coordination/grove/sdk/shared/durable"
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

// put replaces an earlier change of the same file.
func (f *files) put(name string, data []byte, mode fs.FileMode) {
	f.pending = slices.DeleteFunc(f.pending, func(p file) bool { return p.name == name })
	f.pending = append(f.pending, file{name, data, mode})
}

func (f *files) remove(name string) { f.put(name, nil, 0) }

// copy puts the content of any file below the folder, where only the owner can read it. A program stays executable.
func (f *files) copy(source, name string) error {
	info, err := os.Stat(source)
	if err != nil {
		return err
	}
	data, err := os.ReadFile(source)
	f.put(name, data, secretMode|info.Mode()&0o100)
	return err
}

// read returns the content that a file will have after the pending changes.
func (f *files) read(name string) ([]byte, error) {
	if i := slices.IndexFunc(f.pending, func(p file) bool { return p.name == name }); i >= 0 {
		return f.pending[i].data, nil
	}
	return os.ReadFile(f.path(name))
}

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

// write makes the pending changes, and returns the sorted names of the files that have got a new content. It replaces the
// first file only when all are on the disk, so a full disk or a missing permission changes nothing.
func (f *files) write() (written []string, err error) {
	staged := make([]string, len(f.pending)) // the temporary file of each change, or ""
	defer func() {
		for _, temp := range slices.Backward(staged) {
			if err != nil && temp != "" {
				_ = os.Remove(temp)
				_ = os.Remove(filepath.Dir(temp)) // succeeds only after the last file
			}
		}
	}()
	for i, p := range f.pending {
		if old, err := os.ReadFile(f.path(p.name)); p.data == nil || err == nil && bytes.Equal(old, p.data) && !f.lacksExecuteBit(p) {
			continue
		} else if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
			return nil, err
		}
		if staged[i], err = stageFile(f.path(p.name), p.data, p.mode); err != nil {
			return nil, err
		}
	}
	for i, p := range f.pending {
		target := f.path(p.name)
		if p.data == nil {
			if err := os.Remove(target); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, err
			}
			_ = os.Remove(filepath.Dir(target)) // succeeds only after the last file
		} else if staged[i] != "" {
			if err := durable.Rename(staged[i], target); err != nil { // a server, or a crash, finds the old or the new content
				return nil, err
			}
			written = append(written, p.name)
		}
	}
	slices.Sort(written)
	return written, nil
}

func (f *files) lacksExecuteBit(p file) bool {
	info, err := os.Stat(f.path(p.name))
	return err == nil && p.mode&^info.Mode()&0o100 != 0
}

// stageFile works like durable.Stage, and creates the folder of the file if it is missing.
func stageFile(name string, data []byte, mode fs.FileMode) (string, error) {
	if err := os.MkdirAll(filepath.Dir(name), folderMode); err != nil {
		return "", err
	}
	temp, err := durable.Stage(name, data, mode)
	if err != nil {
		_ = os.Remove(filepath.Dir(name)) // succeeds only if it is empty
	}
	return temp, err
}
