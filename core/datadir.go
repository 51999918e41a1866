package core

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/grove-coordination/grove/core/replica/disk"
)

// dataDir is the node's data folder, which this process has locked.
type dataDir struct {
	path string
	lock io.Closer
}

// openDataDir makes the folder when it is missing, locks it, and checks that it belongs to this node.
func openDataDir(path, id string) (*dataDir, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("data folder: %w", err)
	}
	lock, err := disk.Lock(path, os.O_CREATE)
	if errors.Is(err, disk.ErrLocked) {
		return nil, fmt.Errorf("data folder %s is held by another process: stop it, or set another data.dir", path)
	}
	if err != nil {
		return nil, fmt.Errorf("data folder: %w", err)
	}
	d := &dataDir{path: path, lock: lock}
	if err := d.claim(id); err != nil {
		return nil, errors.Join(err, d.close())
	}
	return d, nil
}

// claim writes the node's id into a new folder, or compares it with the one there.
func (d *dataDir) claim(id string) error {
	name := filepath.Join(d.path, "node.id")
	have, err := os.ReadFile(name)
	switch {
	case errors.Is(err, os.ErrNotExist):
		if err := disk.WriteFile(name, id+"\n"); err != nil {
			return fmt.Errorf("data folder: %w", err)
		}
	case err != nil:
		return fmt.Errorf("data folder: %w", err)
	case strings.TrimSpace(string(have)) != id && !disk.HasLogOf(d.path, id):
		return fmt.Errorf("data folder %s belongs to node %q, and this is node %q: correct node.id or data.dir",
			d.path, strings.TrimSpace(string(have)), id)
	}
	return nil
}

// close unlocks the folder; the kernel does the same when the process ends.
func (d *dataDir) close() error { return d.lock.Close() }
