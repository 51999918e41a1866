package backup

import (
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
)

// chain lists the files that a restore of the newest state needs, besides the changes that grow.
type chain struct {
	base     string // "" while the changes do not follow on a base without a gap
	baseSize int64
	seen     storage.Versions
	closed   []*offline.Changes // between that base and the changes that grow
}

// check returns an error if a file of the chain, or the growing changes, are no longer as the follower wrote them.
func (c chain) check(store storage.Store, growing *offline.Changes) error {
	if err := store.CheckStored(c.base, c.baseSize, c.seen); err != nil {
		return err
	}
	for _, changes := range append(slices.Clip(c.closed), growing) {
		if err := changes.Check(); err != nil {
			return err
		}
	}
	return nil
}

// checkStore begins a new base if a lifecycle rule or a cleanup job has removed something that a restore needs.
func (f *follower) checkStore() error {
	if err := f.Store.CheckLock(); err != nil {
		return err
	}
	lost := f.chain.check(f.Store, f.changes)
	if !errors.Is(lost, storage.ErrLost) {
		return lost
	}
	f.Note("warning: %v: a new base follows", lost)
	f.chain = chain{}
	return errors.Join(f.closeChanges(), fmt.Errorf("%w: %s", errGap, lost.Error()))
}
