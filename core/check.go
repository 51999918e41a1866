package core

import (
	"errors"
	"os"

	"github.com/grove-coordination/grove/core/replica"
)

// Check returns the error that Open would return for the values of cfg. It opens nothing.
func Check(cfg Config) error {
	if err := cfg.applyDefaultsAndValidate(); err != nil {
		return err
	}
	return replica.Check(replica.Config{ID: cfg.ID, Dir: cfg.Dir, Members: cfg.Members, Join: cfg.Join, Pods: cfg.Pods})
}

// CheckFolder returns the error that Open would return if the name, the keys or the members of cfg do not fit its data
// folder. It does not look for damage. It changes nothing, and a running node may use the folder.
func CheckFolder(cfg Config) error {
	if err := checkOwner(cfg.Dir, cfg.ID); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return replica.CheckFolder(replica.Config{Dir: cfg.Dir, Cipher: cfg.Cipher, Members: cfg.Members, Join: cfg.Join})
}
