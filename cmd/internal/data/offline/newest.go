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

// NewestObjects returns the set of objects that have the newest changes in a prefix. Each upload adds a new name.
func NewestObjects(store storage.Store, dir string) (map[string]bool, error) {
	_, changes, err := Series(store, dir)
	if err != nil || len(changes) == 0 {
		return nil, err
	}
	newest := ChangesName(dir, slices.Max(changes))
	parts, err := store.PartNames(newest)
	names := map[string]bool{newest: true}
	for _, name := range parts {
		names[name] = true
	}
	return names, err
}
