package history

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// Client carries out operations. If the server refuses one, errors.Is finds the [sdk.Code] in the error. *sdk.Caller and the
// *Client of sdk/client implement it.
type Client interface {
	Do(ctx context.Context, op sdk.Op) (sdk.Result, error)
}

// ErrNoHistory means that the server keeps no changes of a node. Where the history is on, or the client cannot tell, it is
// wrapped in an error without its advice.
var ErrNoHistory = errors.New("there is no history of this node; 'grove history on' keeps one")

// Change is one change of a node.
type Change struct {
	Number  int // counts the changes of the path; -1 for current data that [Version] does not find in the history
	Zxid    int64
	Time    int64 // in milliseconds since 1970
	Kind    sdk.ChangeKind
	Version int32    // of the data after the change; of the ACL if the ACL was changed
	Who     []string // the identities of the writer as scheme:id, without its address and passwords
	From    string   // the address of the writer, or "" if it is not known
	Session int64    // of the writer, or 0 if it is not known
	Data    []byte   // of a created or changed node; nil and empty are different values
	Note    sdk.Note // what the writer has said about the transaction; empty if nothing

	Attributes sdk.Attributes // of a deleted node, without Revision; zero if it was deleted below feature level 8
}

// HasData reports whether the change began a version of the data, even one with nil data.
func (c Change) HasData() bool { return c.Kind == sdk.Created || c.Kind == sdk.Changed }

var escaper = strings.NewReplacer("%", "%25", "/", "%2F")

// changesPath returns the path of the node whose children are the changes of path.
func changesPath(path string) string { return sdk.GroveRoot + "/history/of/" + escaper.Replace(path) }

// Changes returns the changes of a node that the client may read, the oldest first. The node may have been deleted. The
// error wraps [ErrNoHistory] if no changes are kept, and [sdk.CodeNoAuth] if the client may not read the node.
func Changes(ctx context.Context, c Client, path string) ([]Change, error) {
	return ChangesBackTo(ctx, c, path, func(Change) bool { return false })
}

// ChangesBackTo is [Changes] for the last changes only. It reads the newest first, and stops after the one for which
// isEnough returns true. Each change costs a request.
func ChangesBackTo(ctx context.Context, c Client, path string, isEnough func(Change) bool) ([]Change, error) {
	if err := sdk.ValidatePath(path); err != nil {
		return nil, err
	}
	parent := changesPath(path)
	listed, err := c.Do(ctx, sdk.Op{Kind: sdk.OpGetChildren2, Path: parent})
	switch {
	case errors.Is(err, sdk.CodeNoNode), err == nil && len(listed.Children) == 0 && listed.Stat.DataLength > 0: // only a record of an import
		return nil, fmt.Errorf("history %s: %w", path, whyNoHistory(ctx, c, path))
	case errors.Is(err, sdk.CodeNoAuth):
		return nil, fmt.Errorf("history %s: %w", path, sdk.CodeNoAuth)
	case err != nil:
		return nil, err
	}
	changes := []Change{}
	for _, name := range slices.Backward(slices.Sorted(slices.Values(listed.Children))) { // all names have ten digits
		number, err := strconv.Atoi(name)
		if err != nil {
			return nil, fmt.Errorf("history %s: the name of the change %q is not a number", path, name)
		}
		stored, err := c.Do(ctx, sdk.Op{Kind: sdk.OpGetData, Path: sdk.JoinPath(parent, name)})
		switch {
		case errors.Is(err, sdk.CodeNoNode): // the server has deleted it meanwhile
			continue
		case errors.Is(err, sdk.CodeNoAuth): // the client could not read the node at that time
			continue
		case err != nil:
			return nil, err
		}
		change, err := ParseChange(stored.Data)
		if err != nil {
			return nil, fmt.Errorf("history %s: number %s: %w", path, name, err)
		}
		change.Number = number
		changes = append(changes, change)
		if isEnough(change) {
			break
		}
	}
	slices.Reverse(changes)
	return changes, nil
}

// header is the first line of a stored change. Later releases may add keys.
type header struct {
	Zxid    int64    `json:"zxid"`
	Time    int64    `json:"time"`
	Kind    string   `json:"kind"`
	Version int32    `json:"version"`
	Who     []string `json:"who"`
	From    string   `json:"from"`
	Session int64    `json:"session"`
	Null    bool     `json:"null"` // the node had no data, which differs from empty data

	sdk.Attributes
	sdk.Note
}

// ParseChange decodes a change as the server stores it: one line of JSON, then the data of the node. It leaves Number 0,
// because the number is the name of the stored node. Data shares memory with stored.
func ParseChange(stored []byte) (Change, error) {
	line, data, found := bytes.Cut(stored, []byte("\n"))
	if !found {
		return Change{}, errors.New("history entry: it does not begin with a line of JSON")
	}
	var h header
	if err := json.Unmarshal(line, &h); err != nil {
		return Change{}, fmt.Errorf("history entry: %w", err)
	}
	change := Change{Zxid: h.Zxid, Time: h.Time, Version: h.Version, Who: h.Who, From: h.From, Session: h.Session, Attributes: h.Attributes}
	change.Note = h.Note
	for kind := sdk.Created; kind <= sdk.ACLChanged; kind++ {
		if kind.String() == h.Kind {
			change.Kind = kind
		}
	}
	if change.Kind == 0 {
		return Change{}, fmt.Errorf("history entry: kind %q is not known", h.Kind)
	}
	if change.HasData() && !h.Null {
		change.Data = data
	}
	return change, nil
}
