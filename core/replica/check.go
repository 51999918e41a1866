package replica

import (
	"errors"

	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/membership"
)

// Check returns the error that Open would return for the values of cfg. It opens nothing.
func Check(cfg Config) error { return cfg.applyDefaultsAndValidate() }

// CheckFolder returns the error that Open would return if the keys or the members of cfg do not fit its folder. It changes
// nothing, and a running node may use the folder.
func CheckFolder(cfg Config) error {
	folder, err := disk.Peek(cfg.Dir, cfg.Cipher)
	if folder == nil {
		return err
	}
	return errors.Join(membership.CheckFolder(folder, cfg.Members, len(cfg.Join) > 0), folder.Close())
}
