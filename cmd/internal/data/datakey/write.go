package datakey

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// Create writes a new file that only its owner can read. It never overwrites one.
func Create(name string, content []byte) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s exists already", name)
	}
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = syncDir(filepath.Dir(name))
	}
	if err != nil {
		return errors.Join(err, os.Remove(name))
	}
	return nil
}

// Update replaces the content of a key file by what change returns for it, and returns the new content. A crash leaves the
// old or the new file. The owner, the mode and a symbolic link to the file stay.
func Update(name string, change func(name string, content []byte) ([]byte, error)) ([]byte, error) {
	if err := CheckName(name); err != nil {
		return nil, err
	}
	name, err := filepath.EvalSymlinks(name)
	if err != nil {
		return nil, err
	}
	// The new file is also the lock: two updates at once would lose the key of one.
	next, err := os.OpenFile(name+".new", os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("%s.new exists: if no other 'grove key' is running, delete it", name)
	}
	if err != nil {
		return nil, err
	}
	content, err := writeChanged(next, name, change)
	if err = errors.Join(err, next.Close()); err == nil {
		err = os.Rename(next.Name(), name)
	}
	if err != nil {
		return nil, errors.Join(err, os.Remove(next.Name()))
	}
	if err := syncDir(filepath.Dir(name)); err != nil {
		return nil, fmt.Errorf("%s has its new content, but a power cut may bring back the old one: %w", name, err)
	}
	return content, nil
}

// writeChanged makes next the changed copy of the named file.
func writeChanged(next *os.File, name string, change func(string, []byte) ([]byte, error)) ([]byte, error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, err
	}
	content, err := ReadFile(name)
	if err != nil {
		return nil, err
	}
	if content, err = change(name, content); err != nil {
		return nil, err
	}
	if err := copyAccess(next, info); err != nil {
		return nil, err
	}
	if _, err := next.Write(content); err != nil {
		return nil, err
	}
	return content, next.Sync()
}
