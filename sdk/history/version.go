package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// NoVersionError means that a node has a history, but not the version that was asked for.
type NoVersionError struct {
	Path    string
	Version int32
	Kept    []int32 // the versions that the client can read, the oldest first
}

// Error names the missing version and those that are kept.
func (e *NoVersionError) Error() string {
	kept := strings.Trim(fmt.Sprint(e.Kept), "[]")
	return fmt.Sprintf("%s: the history does not have version %d; it has: %s", e.Path, e.Version, cmp.Or(kept, "none"))
}

// Version returns the change that began a version of a node's data. Versions start at 0 again when a node is deleted and
// created again; Version then returns the latest change with that version. The current version needs no history. The errors
// are a [*NoVersionError], those of [Changes], and those of the client.
func Version(ctx context.Context, c Client, path string, version int32) (Change, error) {
	current, err := readCurrent(ctx, c, path)
	if err != nil {
		return Change{}, err
	}
	return findVersion(ctx, c, path, version, latest, current)
}

// VersionAt is [Version] for the change with a [Change.Number]. So it also finds a version from before the node was deleted
// and created again.
func VersionAt(ctx context.Context, c Client, path string, version int32, number int) (Change, error) {
	if number < 0 {
		return Version(ctx, c, path, version)
	}
	return findVersion(ctx, c, path, version, number, nil)
}

// latest in place of the number of a change means the latest change with a version.
const latest = -1

// readCurrent returns the current data of a node as a change, or nil if the node does not exist.
func readCurrent(ctx context.Context, c Client, path string) (*Change, error) {
	node, err := c.Do(ctx, sdk.Op{Kind: sdk.OpGetData, Path: path})
	switch {
	case errors.Is(err, sdk.CodeNoNode):
		return nil, nil
	case err != nil:
		return nil, err
	}
	stat, kind := node.Stat, sdk.Changed
	if stat.Mzxid == stat.Czxid {
		kind = sdk.Created
	}
	return &Change{Number: -1, Zxid: stat.Mzxid, Time: stat.Mtime, Kind: kind, Version: stat.Version, Data: node.Data}, nil
}

// findVersion looks for a version in the current data, which may be nil, and then in the history.
func findVersion(ctx context.Context, c Client, path string, version int32, number int, current *Change) (Change, error) {
	if number < 0 && current != nil && current.Version == version {
		return *current, nil
	}
	changes, err := Changes(ctx, c, path)
	if err != nil {
		return Change{}, err
	}
	changes = slices.DeleteFunc(changes, func(change Change) bool { return !change.HasData() })
	missing := &NoVersionError{Path: path, Version: version}
	for _, change := range slices.Backward(changes) {
		if change.Version != version {
			missing.Kept = append(missing.Kept, change.Version)
		} else if number < 0 || change.Number == number {
			return change, nil
		}
	}
	slices.Reverse(missing.Kept)
	return Change{}, missing
}
