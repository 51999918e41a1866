package datakey

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/grove-coordination/grove/sdk/shared/durable"
)

// Create writes a new file that only its owner can read. It never overwrites one.
func Create(name string, content []byte) error {
	err := durable.Create(name, content)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s exists already", name)
	}
	return err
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
	if err := durable.Finish(next, err); err != nil {
		return nil, err
	}
	if err := durable.Rename(next.Name(), name); err != nil {
		return nil, err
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
	_, err = next.Write(content)
	return content, err
}
