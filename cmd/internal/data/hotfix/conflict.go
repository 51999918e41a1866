package hotfix

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	stored "github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/history"
)

// Node is a node that an import would create, change or delete, as the import has read it.
type Node struct {
	Path string
	Live *subtree.Live // nil if the node does not exist
	Data []byte        // that the import would write; nil for a delete or a directory
}

// sameText reports whether two values differ at most in a final line end. 'grove set' writes none, and an editor adds it.
func sameText(a, b []byte) bool {
	trim := func(data []byte) []byte {
		if line, found := bytes.CutSuffix(data, []byte("\n")); found {
			return bytes.TrimSuffix(line, []byte("\r"))
		}
		return data
	}
	return (a == nil) == (b == nil) && bytes.Equal(trim(a), trim(b))
}

// Conflict describes a change by hand that an import would undo.
type Conflict struct {
	Path    string   `json:"path"`
	Kind    string   `json:"kind"` // created, changed or deleted
	Zxid    int64    `json:"zxid"`
	Time    string   `json:"time"`
	Who     []string `json:"who"`
	From    string   `json:"from,omitempty"`
	Message string   `json:"message,omitempty"`

	Overwrite bool `json:"-"` // the user has allowed the import to undo the change
}

func newConflict(path string, c history.Change) *Conflict {
	return &Conflict{
		Path: path, Kind: c.Kind.String(), Zxid: c.Zxid, Who: append([]string{}, c.Who...), From: c.From, Message: c.Note.Message,
		Time: time.UnixMilli(c.Time).UTC().Format("2006-01-02T15:04:05.000Z07:00"),
	}
}

// String returns one line without control characters and without data.
func (c *Conflict) String() string {
	who := strconv.Quote(cmp.Or(strings.Join(c.Who, " "), c.From, "a writer that the history does not name"))
	line := fmt.Sprintf("%s was %s by %s at %s, in the transaction %#x", c.Path, c.Kind, who[1:len(who)-1], c.Time, c.Zxid)
	if c.Message != "" {
		line += ": " + strconv.Quote(c.Message)
	}
	return line
}

// ConflictError lists the conflicts for which an import has written nothing. It wraps [sdk.CodeBadVersion].
type ConflictError []*Conflict

// Error names the first conflict.
func (e ConflictError) Error() string {
	if len(e) == 1 {
		return fmt.Sprintf("%v; make that change in the files too, or undo it with --overwrite", e[0])
	}
	return fmt.Sprintf("%v, and %d more by hand; make those changes in the files too, or undo them with --overwrite", e[0], len(e)-1)
}

// Unwrap returns sdk.CodeBadVersion.
func (ConflictError) Unwrap() error { return sdk.CodeBadVersion }

// Conflicts returns the changes by hand that a write of the nodes would undo, in the order of the nodes.
func (im *Imports) Conflicts(ctx context.Context, nodes []Node) ([]*Conflict, error) {
	if err := im.readRecords(ctx, parentsOf(nodes)); err != nil {
		return nil, err
	}
	conflicts, err := subtree.Parallel(ctx, nodes, im.conflictOf)
	return slices.DeleteFunc(conflicts, func(c *Conflict) bool { return c == nil }), err
}

// conflictOf returns nil if a node has no conflict.
func (im *Imports) conflictOf(ctx context.Context, n Node) (*Conflict, error) {
	if n.Live != nil && n.Data != nil && sameText(n.Data, n.Live.Data) {
		return nil, nil
	}
	records := im.recordsOver(n.Path)
	if len(records) == 0 || n.Live != nil && n.Live.Stat.Mzxid <= baselineOf(n.Path, records).accepted {
		return nil, nil
	}
	listed, err := im.client.Do(ctx, sdk.Op{Kind: sdk.OpGetChildren2, Path: stored.EntriesPath(n.Path)})
	if err != nil && !isHidden(err) {
		return nil, err
	}
	if listed.Stat.DataLength > 0 { // the node itself was the path of an import
		own, err := im.readRecord(ctx, n.Path)
		if err != nil {
			return nil, err
		} else if own != nil {
			records = append(records, own)
		}
	}
	s := search{Node: n, baseline: baselineOf(n.Path, records)}
	if err := im.readEntries(ctx, n.Path, listed.Children, s.visit); err != nil {
		return nil, err
	}
	if s.begun || n.Live == nil || n.Live.Stat.Mzxid <= s.stored {
		return s.conflict, nil
	}
	if state, err := policyOf(ctx, im.client, n.Path); err != nil || state == policyOff {
		return nil, err
	}
	lost := history.Change{Kind: sdk.Changed, Zxid: n.Live.Stat.Mzxid, Time: n.Live.Stat.Mtime}
	if lost.Zxid == n.Live.Stat.Czxid {
		lost.Kind = sdk.Created
	}
	return newConflict(n.Path, lost), nil
}

// readEntries passes the readable entries of a node to visit, the newest first, until visit returns false.
func (im *Imports) readEntries(ctx context.Context, path string, names []string, visit func(history.Change) bool) error {
	for _, name := range slices.Backward(slices.Sorted(slices.Values(names))) {
		entry, err := im.client.Do(ctx, sdk.Op{Kind: sdk.OpGetData, Path: stored.EntriesPath(path) + "/" + name})
		if isHidden(err) {
			continue
		} else if err != nil {
			return err
		}
		change, err := history.ParseChange(entry.Data)
		if err == nil {
			change.Number, err = strconv.Atoi(name)
		}
		if err != nil {
			return fmt.Errorf("history %s: number %s: %w", path, name, err)
		}
		if !visit(change) {
			break
		}
	}
	return nil
}
