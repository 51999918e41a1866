package offline

import (
	"errors"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/storage"
)

// NewestCluster returns the cluster of the newest readable changes in a directory of 'grove backup follow', or "".
func NewestCluster(store storage.Store, dir string) (string, error) {
	_, changes, err := Series(store, dir)
	if err != nil {
		return "", err
	}
	for _, number := range slices.Backward(changes) {
		head, err := readChangesHead(store, ChangesName(dir, number))
		if err == nil || isUnreadable(err) && !errors.Is(err, storage.ErrArchived) {
			return head.Cluster, err
		}
	}
	return "", nil
}

// Uploads holds what the names in a prefix show of its writer.
type Uploads struct {
	Locked  bool   // the last writer may still run
	Changes string // the newest file of changes, or ""

	parts []string // of Changes, sorted; each upload adds a new name
}

// ListUploads lists a prefix of 'grove backup follow'. It downloads no object.
func ListUploads(store storage.Store, dir string) (Uploads, error) {
	names, err := store.Names(dir)
	u := Uploads{Locked: storage.HasLock(names)}
	if _, changes := seriesIn(dir, names); err == nil && u.Locked && len(changes) > 0 {
		u.Changes = ChangesName(dir, slices.Max(changes))
		u.parts, err = store.PartNames(u.Changes)
	}
	return u, err
}

// IsAfter reports whether a writer has uploaded changes since an earlier list.
func (u Uploads) IsAfter(earlier Uploads) bool {
	return u.Changes != earlier.Changes || slices.ContainsFunc(u.parts, func(name string) bool {
		_, known := slices.BinarySearch(earlier.parts, name)
		return !known
	})
}
