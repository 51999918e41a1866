package hotfix

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/cmd/internal/system/retry"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	stored "github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/history"
)

// Imports holds what the history knows about the earlier imports to a path.
type Imports struct {
	client  history.Client
	root    string
	records map[string]*record // by path; nil for a path that has none
}

// Open reads the records at and above root. It returns nil if the subtree certainly has no history.
func Open(ctx context.Context, c history.Client, root string) (*Imports, error) {
	im := &Imports{client: c, root: root, records: make(map[string]*record)}
	var off bool
	err := timeout.Step(ctx, func(ctx context.Context) (err error) {
		off, err = isOffBelow(ctx, c, root)
		return err
	})
	if err != nil || off {
		return nil, err
	}
	return im, im.readRecords(ctx, []string{root})
}

// isHidden reports whether a read has failed because the node is missing, or is not for this login.
func isHidden(err error) bool {
	return errors.Is(err, sdk.CodeNoNode) || errors.Is(err, sdk.CodeNoAuth)
}

// readRecords reads the records at and above some paths, unless it has read them before.
func (im *Imports) readRecords(ctx context.Context, paths []string) error {
	var unread []string
	for _, path := range paths {
		for ; path != ""; path, _ = sdk.SplitPath(path) {
			if _, known := im.records[path]; known {
				break
			}
			im.records[path] = nil
			unread = append(unread, path)
		}
	}
	records, err := subtree.Parallel(ctx, unread, im.readRecord)
	for i, r := range records {
		im.records[unread[i]] = r
	}
	return err
}

func (im *Imports) readRecord(ctx context.Context, path string) (*record, error) {
	node, err := im.client.Do(ctx, sdk.Op{Kind: sdk.OpGetData, Path: stored.EntriesPath(path)})
	if isHidden(err) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return parseRecord(node.Data, node.Stat.Mzxid), nil
}

// recordsOver returns the records at and above a path that readRecords has read.
func (im *Imports) recordsOver(path string) (records []*record) {
	for ; path != ""; path, _ = sdk.SplitPath(path) {
		if r := im.records[path]; r != nil {
			records = append(records, r)
		}
	}
	return records
}

// Outcome describes an import that has ended.
type Outcome struct {
	Zxid    int64 // at which it began to read
	Changed int64 // the zxid of the last change of the nodes that it has read or written

	Left    []string // the topmost nodes that it has not made equal to its source, and those whose hotfix it has undone
	Skipped []string // the paths of excluded files that have no node
}

// Record notes that the nodes are now as the source has them. It does nothing below feature level 9.
func (im *Imports) Record(ctx context.Context, done Outcome) error {
	last := im.records[im.root]
	if last == nil {
		last = &record{First: max(done.Zxid, 1)}
	}
	next := last.next(done)
	isCurrent := done.Changed <= last.Zxid && maps.Equal(next.Left, last.Left) || next == last && done.Changed <= last.stored
	if last.stored != 0 && isCurrent {
		return nil
	}
	data, err := json.Marshal(next)
	if err != nil {
		return err
	}
	err = timeout.Step(sdk.WithMarker(ctx, sdk.MarkImport), func(ctx context.Context) error {
		return retry.IfLost(ctx, func() error {
			_, err := im.client.Do(ctx, sdk.Op{Kind: sdk.OpRecordImport, Path: im.root, Data: data})
			return err
		})
	})
	switch {
	case err == nil, errors.Is(err, sdk.CodeUnimplemented):
		return nil
	case errors.Is(err, sdk.CodeNoAuth) && len(im.recordsOver(im.root)) == 0 && !im.isOn(ctx):
		return nil // the login cannot tell whether there is a history
	case last.stored == 0:
		return fmt.Errorf("the history has not recorded this import, so the next import may undo changes by hand: %w", err)
	}
	return fmt.Errorf("the history has not recorded this import, so a later import may report conflicts that are resolved: %w", err)
}

func (im *Imports) isOn(ctx context.Context) (on bool) {
	_ = timeout.Step(ctx, func(ctx context.Context) (err error) {
		state, err := policyOf(ctx, im.client, im.root)
		on = state == policyOn
		return err
	})
	return on
}

// parentsOf returns the parents of some nodes.
func parentsOf(nodes []Node) []string {
	parents := make(map[string]bool)
	for _, n := range nodes {
		parent, _ := sdk.SplitPath(n.Path)
		parents[parent] = true
	}
	return slices.Sorted(maps.Keys(parents))
}
