package history

import (
	"bytes"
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

	number int // of the change, if that was asked for
}

// Error names the missing version and those that are kept.
func (e *NoVersionError) Error() string {
	if e.Version == sdk.AnyVersion {
		return fmt.Sprintf("%s: the history does not have data with the number %d", e.Path, e.number)
	}
	kept := strings.Trim(fmt.Sprint(e.Kept), "[]")
	return fmt.Sprintf("%s: the history does not have version %d; it has: %s", e.Path, e.Version, cmp.Or(kept, "none"))
}

// AmbiguousVersionError means that a node was deleted and created again, and has had a version twice, with different data.
type AmbiguousVersionError struct {
	Path    string
	Version int32
	Numbers []int // of the changes with that version
}

// Error names the changes that have the version.
func (e *AmbiguousVersionError) Error() string {
	return fmt.Sprintf("%s was deleted and created again, so several changes in its history have version %d; choose one of the numbers %s",
		e.Path, e.Version, strings.Trim(fmt.Sprint(e.Numbers), "[]"))
}

// Version returns the change that began a version of a node's data. The current version needs no history. The errors are a
// [*NoVersionError], an [*AmbiguousVersionError], those of [Changes], and those of the client.
func Version(ctx context.Context, c Client, path string, version int32) (Change, error) {
	current, err := readCurrent(ctx, c, path)
	if err != nil {
		return Change{}, err
	}
	return findVersion(ctx, c, path, version, anyNumber, current)
}

// VersionAt is [Version] for the change with a [Change.Number]. So it also finds a version from before the node was deleted
// and created again. With a number, version may be [sdk.AnyVersion].
func VersionAt(ctx context.Context, c Client, path string, version int32, number int) (Change, error) {
	if number < 0 {
		return Version(ctx, c, path, version)
	}
	return findVersion(ctx, c, path, version, number, nil)
}

// anyNumber in place of the number of a change means that the version alone names the change.
const anyNumber = -1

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
	var found *Change
	if number < 0 && current != nil && current.Version == version {
		found = current
	}
	changes, err := Changes(ctx, c, path)
	if err != nil && (found == nil || !errors.Is(err, ErrNoHistory) && !errors.Is(err, sdk.CodeNoAuth)) {
		return Change{}, err
	}
	changes = slices.DeleteFunc(changes, func(change Change) bool { return !change.HasData() })
	missing := &NoVersionError{Path: path, Version: version, number: number}
	twice, differ := &AmbiguousVersionError{Path: path, Version: version}, false
	for _, change := range slices.Backward(changes) {
		if version != change.Version && version != sdk.AnyVersion {
			missing.Kept = append(missing.Kept, change.Version)
		} else if change.Number == number || number < 0 && version != sdk.AnyVersion {
			found, twice.Numbers = cmp.Or(found, &change), append(twice.Numbers, change.Number)
			differ = differ || !bytes.Equal(found.Data, change.Data)
			if found == current && change.Zxid == current.Zxid {
				found = &change // the history also knows its number and its writer
			}
		}
	}
	slices.Reverse(missing.Kept)
	slices.Reverse(twice.Numbers)
	switch {
	case differ:
		return Change{}, twice
	case found == nil:
		return Change{}, missing
	}
	return *found, nil
}
