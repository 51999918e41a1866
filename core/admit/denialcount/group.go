package denialcount

import (
	"slices"
	"strconv"
	"strings"
)

// The limits of one writer. One more row counts all other denials of the writer. For a new reason, only the first
// row of each reason counts towards the limits, so that a flood of paths hides no reason.
const (
	maxRows          = 32
	maxRowsPerReason = 16
	maxRowsPerPath   = 4 // paths that differ only in a number at the end count as one path
)

// group is a node of the tree that divides the memory. Its levels are the owner of the rule, the rule, the written space,
// the user and the writer. Only writers have rows.
type group[E any] struct {
	parent   *group[E]
	name     string
	children map[string]*group[E]
	rows     []*Row[E]
	bytes    int // of all rows below

	number, created uint64 // the group's place among its siblings, and how many children it has had
}

// writerOf returns the group of a row, which it creates if necessary.
func (g *group[E]) writerOf(row *Row[E]) *group[E] {
	space := row.Space + "/" + strconv.FormatInt(row.Since, 10)
	for _, name := range [...]string{row.Owner, row.Rule + "/" + row.Definition, space, row.User, row.Writer} {
		if g.children == nil {
			g.children = map[string]*group[E]{}
		}
		if g.children[name] == nil {
			g.created++
			g.children[name] = &group[E]{parent: g, name: name, number: g.created}
		}
		g = g.children[name]
	}
	return g
}

// writers appends the groups that have rows.
func (g *group[E]) writers(list []*group[E]) []*group[E] {
	if len(g.rows) > 0 {
		return append(list, g)
	}
	for _, child := range g.children {
		list = child.writers(list)
	}
	return list
}

// largestWriter follows the largest group of each level. Among equals it takes the newest, so a flood replaces no row.
func (g *group[E]) largestWriter() *group[E] {
	var largest *group[E]
	for _, child := range g.children {
		if largest == nil || child.bytes > largest.bytes || child.bytes == largest.bytes && child.number > largest.number {
			largest = child
		}
	}
	if largest == nil {
		return g
	}
	return largest.largestWriter()
}

// resize changes the size of a group and of its ancestors, and removes those that become empty.
func (g *group[E]) resize(bytes int) {
	for ; g != nil; g = g.parent {
		g.bytes += bytes
		if g.bytes == 0 && g.parent != nil {
			delete(g.parent.children, g.name)
		}
	}
}

// count adds a row to those of a writer.
func (g *group[E]) count(row *Row[E]) {
	const digits = "0123456789"
	for _, kept := range g.rows {
		if kept.Path == row.Path && kept.Reason == row.Reason {
			kept.merge(row)
			return
		}
	}
	known := slices.ContainsFunc(g.rows, func(kept *Row[E]) bool { return !kept.Others && kept.Reason == row.Reason })
	var exact, samePath, sameReason int
	for _, kept := range g.rows {
		if kept.Others || kept.Repeats && !known {
			continue
		}
		exact++
		if strings.TrimRight(kept.Path, digits) == strings.TrimRight(row.Path, digits) {
			samePath++
		}
		if kept.Reason == row.Reason {
			sameReason++
		}
	}
	row.Others = exact >= maxRows || samePath >= maxRowsPerPath || sameReason >= maxRowsPerReason
	row.Repeats = known
	if row.Others && slices.ContainsFunc(g.rows, func(kept *Row[E]) bool { return kept.Others }) {
		g.others().merge(row)
		return
	}
	g.keep(row)
}

func (g *group[E]) keep(row *Row[E]) {
	g.rows = append(g.rows, row)
	g.resize(row.Bytes)
}

// others returns the row for a writer's other denials. If there is none, the newest row becomes that row.
func (g *group[E]) others() *Row[E] {
	at := slices.IndexFunc(g.rows, func(row *Row[E]) bool { return row.Others })
	if at < 0 {
		at = len(g.rows) - 1
		g.rows[at].Others = true
	}
	return g.rows[at]
}

// shrink merges the newest row of a writer into another row. It returns the row if the writer has no other.
func (g *group[E]) shrink() (dropped *Row[E]) {
	last := len(g.rows) - 1
	row := g.rows[last]
	g.rows = slices.Delete(g.rows, last, last+1)
	g.resize(-row.Bytes)
	if last == 0 {
		return row
	}
	g.others().merge(row)
	return nil
}

func (r *Row[E]) merge(other *Row[E]) {
	r.Count, r.First, r.Last = r.Count+other.Count, min(r.First, other.First), max(r.Last, other.Last)
}
