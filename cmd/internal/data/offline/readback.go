package offline

import (
	"errors"
	"fmt"

	"github.com/grove-coordination/grove/cmd/internal/data/storage"
	"github.com/grove-coordination/grove/core/replica/batch"
)

// unverifiedName is the name of the last file in a folder that has failed its verification. No retention counts it.
const unverifiedName = "last.unverified"

// saveVerified saves a point into a new file, and reads that as 'grove backup verify' does.
func (t Target) saveVerified(p point) (Saved, error) {
	t.Keys = t.Keys.Remembering()
	saved, err := t.save(p)
	if err != nil {
		return saved, err
	}
	_, err = Source{Name: t.Name, Keys: t.Keys, Store: t.Store}.Inspect()
	switch {
	case errors.Is(err, batch.ErrNewerVersion):
		saved.Warnings = append(saved.Warnings, "the server is newer than this program, which has verified only the checksum of "+t.Name)
	case errors.Is(err, storage.ErrStore):
		return saved, fmt.Errorf("the new backup is not verified, and all older ones stay: %w", err)
	case err != nil:
		aside := storage.Join(storage.Dir(t.Name), unverifiedName)
		err = fmt.Errorf("the new backup cannot be read, so it becomes %s, and all older ones stay: %w", aside, err)
		return saved, errors.Join(err, t.Store.Rename(t.Name, aside))
	}
	return saved, nil
}
