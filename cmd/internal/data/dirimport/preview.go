package dirimport

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/sdk/shared/textdiff"
)

// Beyond these limits, a dry run shows sizes instead of a diff.
const (
	maxDiff     = 32 << 10  // of one file
	maxDiffs    = 512 << 10 // of all files
	maxInput    = 4 << 20   // the old and the new data of one file
	maxCompared = 32 << 20  // the old and the new data of all files
)

// Sizes sums up changes whose diffs are too large to show.
type Sizes struct {
	Files  int `json:"files"`
	Before int `json:"before"`
	After  int `json:"after"`
}

// addDiffs gives each change a unified diff, or a line that says why it has none.
func (p *Plan) addDiffs() {
	room, inputRoom := maxDiffs, maxCompared
	for _, c := range p.Changes {
		old, from := c.old(), c.Path
		if c.node.live == nil {
			from = "/dev/null"
		}
		sizes := fmt.Sprintf(": %d bytes before, %d bytes after\n", len(old), len(c.data))
		input, growth := len(old)+len(c.data), max(len(old)-len(c.data), len(c.data)-len(old))
		switch {
		case c.isPrivate():
			c.Diff = "private file: the content is not shown\n"
			continue
		case bytes.Equal(old, c.data):
			continue
		case c.losesFile():
			c.Diff = "deleted data" + sizes
			continue
		case !isText(old) || !isText(c.data):
			c.Diff = "binary data" + sizes
			continue
		case input <= min(maxInput, inputRoom) && growth <= min(maxDiff, room):
			inputRoom -= input
			_, lines, _ := strings.Cut(textdiff.Unified(from, old, cmp.Or(c.File, c.From), c.data), "\n")
			if len(lines) <= min(maxDiff, room) {
				c.Diff, room = strings.Clone(lines), room-len(lines)
				continue
			}
		}
		c.Diff = "diff left out" + sizes
		p.LeftOut = Sizes{p.LeftOut.Files + 1, p.LeftOut.Before + len(old), p.LeftOut.After + len(c.data)}
	}
}

// Difference describes two nodes that differ, or a node without a counterpart.
type Difference struct {
	First  string `json:"first,omitempty"`
	Second string `json:"second,omitempty"`
	Diff   string `json:"diff,omitempty"`
}

// Compare yields the differences between two subtrees, and counts the ephemeral nodes, which it leaves out. It makes each
// diff only when the caller asks for it, because the diffs together can be larger than both subtrees.
func Compare(first, second *subtree.Snapshot) (differences iter.Seq[Difference], ephemerals int) {
	pairs := make(map[string][2]*subtree.Live) // by the path in first
	for side, s := range []*subtree.Snapshot{first, second} {
		for i, n := range s.Nodes {
			if path := subtree.Rebase(s.Paths[i], s.Root, first.Root); n != nil && n.IsTransient() {
				ephemerals++
			} else if both := pairs[path]; n != nil {
				both[side] = n
				pairs[path] = both
			}
		}
	}
	return func(yield func(Difference) bool) {
		for _, path := range slices.SortedFunc(maps.Keys(pairs), subtree.ComparePaths) {
			a, b := pairs[path][0], pairs[path][1]
			d := Difference{First: path, Second: subtree.Rebase(path, first.Root, second.Root)}
			if a == nil {
				d.First = ""
			} else if b == nil {
				d.Second = ""
			} else {
				d.describe(a, b)
			}
			if (a == nil || b == nil || d.Diff != "") && !yield(d) {
				return
			}
		}
	}, ephemerals
}

// differInKind ignores which of two parents is a container, because in etcd that depends on the order of the writes.
func differInKind(a, b *subtree.Live) bool {
	return a.TTL != b.TTL || a.Container != b.Container && min(a.Stat.NumChildren, b.Stat.NumChildren) == 0
}

func (d *Difference) describe(a, b *subtree.Live) {
	if differInKind(a, b) {
		d.Diff += fmt.Sprintf("kinds: %s, and %s\n", subtree.KindName(a.Attributes), subtree.KindName(b.Attributes))
	}
	d.Diff += Diff(d.First, a.Data, d.Second, b.Data)
}

// Diff returns the unified diff of two values, or a line that says why there is none. It returns "" for equal values.
func Diff(firstName string, first []byte, secondName string, second []byte) string {
	switch {
	case subtree.SameData(first, second):
		return ""
	case bytes.Equal(first, second):
		return "one node has null data, and the other empty data\n"
	case !isText(first) || !isText(second) || len(first)+len(second) > maxInput:
		return fmt.Sprintf("binary or large data: %d and %d bytes\n", len(first), len(second))
	}
	_, lines, _ := strings.Cut(textdiff.Unified(firstName, first, secondName, second), "\n")
	return lines
}

// Overwrites returns the data that a change replaces and the data that it writes, or false if it replaces none.
func (c *Change) Overwrites() (before, after []byte, ok bool) {
	return c.old(), c.data, c.node.live != nil && (c.Do == set || c.Do == replace)
}

func isText(data []byte) bool {
	isControl := func(r rune) bool { return unicode.IsControl(r) && !strings.ContainsRune("\t\r\n", r) }
	return utf8.Valid(data) && !bytes.ContainsFunc(data, isControl)
}

func (c *Change) old() []byte {
	if c.node.live == nil {
		return nil
	}
	return c.node.live.Data
}

func (c *Change) isPrivate() bool {
	return c.node.source != nil && (c.node.source.secret || c.node.source.isPrivate())
}

// losesFile reports whether the node's old data has no file any more, so that nothing tells whether the data is private.
func (c *Change) losesFile() bool { return c.node.source == nil || c.node.source.isDir() }

// Reason returns a rule's reason about a node, or a substitute if it may quote data that the dry run does not show. Other
// goroutines may call Reason while Run waits for the server.
func (im *Import) Reason(path, reason string) string {
	if !im.DryRun {
		return reason
	}
	if im.NamesOnly {
		return "the reason is not shown with --names-only"
	}
	var c *Change
	if changes := im.changes.Load(); changes != nil {
		c = (*changes)[path]
	}
	switch {
	case c == nil:
	case c.isPrivate():
		return "the reason is not shown, because the file is private"
	case c.losesFile() && quotes(strings.ReplaceAll(reason, path, ""), c.old()):
		return "the reason is not shown, because it may quote deleted data"
	}
	return reason
}

// quotes reports whether data contains a word of a text. Words of one or two bytes occur in almost any data.
func quotes(text string, data []byte) bool {
	words := strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	return slices.ContainsFunc(words, func(word string) bool { return len(word) > 2 && bytes.Contains(data, []byte(word)) })
}
