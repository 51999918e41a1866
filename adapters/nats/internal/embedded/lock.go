package embedded

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/gofrs/flock"
)

// WhileLocked calls do while no server can use a folder.
func WhileLocked(dir string, do func() error) error {
	lock, err := lockDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(do(), lock.Close())
}

// lockDir creates the folder of a server if it is missing, and locks it against a second server. The lock lasts until Close
// or until the process ends.
func lockDir(dir string) (*flock.Flock, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	lock := flock.New(filepath.Join(dir, "lock"), flock.SetFlag(os.O_CREATE|os.O_RDWR), flock.SetPermissions(0o600))
	locked, err := lock.TryLock()
	if err == nil && !locked {
		err = errors.New("it is in use by another process")
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", dir, err), lock.Close())
	}
	return lock, nil
}
