package homes

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/adapters/nats/internal/spaces"
	"github.com/grove-coordination/grove/sdk"
)

// metadataScope is the key in a stream's metadata for the outline of the scope that its messages fit.
const metadataScope = "grove.scope"

// maxMarks keeps an outline within NATS's limit for metadata.
const maxMarks = 4096

// scope says what a stream may hold, apart from ACLs.
type scope struct {
	rights sdk.Rights
	roots  []string          // all readable nodes lie below these
	former []sdk.FormerSpace // those among the roots that were removed while the stream existed
}

func newScope(id int64, rights sdk.Rights, former []sdk.FormerSpace) scope {
	s := scope{rights: rights, roots: spaces.Readable(rights)}
	for _, space := range former {
		overlaps := func(root string) bool { return sdk.Below(root, space.Path) || sdk.Below(space.Path, root) }
		if space.Zxid > id && slices.ContainsFunc(s.roots, overlaps) {
			s.former = append(s.former, space)
		}
	}
	return s
}

// top returns the root of the smallest subtree with all readable nodes.
func (s scope) top() string {
	if len(s.roots) == 0 {
		return "/"
	}
	top := s.roots[0]
	for _, root := range s.roots[1:] {
		for !sdk.Below(root, top) {
			top, _ = sdk.SplitPath(top)
		}
	}
	return top
}

// outline lets a feeder compare two scopes without their paths, which may be long, and which the stream's clients would see.
type outline struct {
	zxid  int64    // the member that has made it had applied this one
	marks []string // each is a kind and a hash
}

// The kinds of marks.
const (
	opens   = "+" // a readable subtree or range begins
	closes  = "-" // an unreadable subtree begins
	removed = "x" // a space was removed
)

func mark(kind string, of any) string {
	sum := sha256.Sum256(fmt.Append(nil, of))
	return kind + base64.RawURLEncoding.EncodeToString(sum[:9])
}

func (s scope) outline(zxid int64) outline {
	o := outline{zxid: zxid}
	for _, subtree := range s.rights.Subtrees {
		kind := closes
		if subtree.Perms&sdk.PermRead != 0 {
			kind = opens
		}
		o.marks = append(o.marks, mark(kind, subtree.Path))
	}
	for _, keys := range s.rights.Keys {
		o.marks = append(o.marks, mark(opens, keys))
	}
	if len(o.marks) > maxMarks { // each change then counts as a loss and as a gain
		o.marks = []string{mark(opens, o.marks)}
	}
	for _, space := range s.former {
		o.marks = append(o.marks, mark(removed, space))
	}
	return o
}

// parseOutline is the reverse of String. It returns the zero value for "".
func parseOutline(text string) (o outline) {
	zxid, marks, _ := strings.Cut(text, " ")
	o.zxid, _ = strconv.ParseInt(zxid, 10, 64)
	o.marks = strings.Fields(marks)
	return o
}

func (o outline) String() string { return fmt.Sprint(o.zxid, " ", strings.Join(o.marks, " ")) }

// hasMore reports whether an outline has a mark of a kind that another one lacks.
func (o outline) hasMore(kind string, other outline) bool {
	return slices.ContainsFunc(o.marks, func(m string) bool { return strings.HasPrefix(m, kind) && !slices.Contains(other.marks, m) })
}

// mayExceed reports whether a scope may include a node that another one does not.
func (o outline) mayExceed(other outline) bool {
	return o.hasMore(opens, other) || o.hasMore(opens, outline{}) && other.hasMore(closes, o)
}
