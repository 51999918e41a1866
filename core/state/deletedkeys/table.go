// Package deletedkeys remembers the ACLs of deleted private keys, because the earlier revisions of a key outlast its node.
//
// The table decides no write, and the members can have different tables. It has a record for each of the latest deletions.
// It merges older records by their ACL, so it can lose which key was deleted, but never that a reader may lack a permission.
package deletedkeys

import (
	"cmp"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

const (
	// MaxBytes limits the memory of the records of all roots.
	MaxBytes = 2 << 20
	// recordBytes is the memory of a record beside its path and its ACL.
	recordBytes = 160
	// maxMerged limits the ACLs of one root's merged records. Further ACLs become unknown.
	maxMerged = 32
	// maxMergedBytes limits the ACL and the path of a merged record.
	maxMergedBytes = 1 << 10
)

// Root is one life of a root of keys.
type Root struct {
	Path  sdk.KeyRoot
	Czxid int64
}

// Deletion says that a revision has deleted a private node.
type Deletion struct {
	Path     string
	Revision int64
	ACL      []sdk.ACL // nil if it is unknown; it must not change
}

// Table has the deletions of all roots. The zero value is empty.
type Table struct{ logs []*log }

// log has the deletions of one root.
type log struct {
	root    Root
	merged  []Deletion       // each covers the deletions at or below its path, up to its revision
	records []record         // oldest first
	first   int64            // the number of records[0]
	newest  map[string]int64 // the number of each path's last record
	bytes   int64
}

type record struct {
	Deletion
	key     string // "" if the node has none
	earlier int64  // the number of the path's last record with another ACL, or 0
	bytes   int64
}

func (t *Table) find(root Root) *log {
	for _, l := range t.logs {
		if l.root == root {
			return l
		}
	}
	return nil
}

func (t *Table) open(root Root) *log {
	l := t.find(root)
	if l == nil {
		l = &log{root: root, first: 1, newest: make(map[string]int64)}
		t.logs = append(t.logs, l)
	}
	return l
}

// Add records the newest deletion of a root.
func (t *Table) Add(root Root, d Deletion) {
	t.open(root).add(d)
	for t.bytes() > MaxBytes {
		largest := slices.MaxFunc(t.logs, func(a, b *log) int { return cmp.Compare(a.bytes, b.bytes) })
		largest.mergeOldest()
	}
}

// AddUnknown records that any key of a root may have been private and deleted, up to a revision.
func (t *Table) AddUnknown(root Root, revision int64) {
	t.open(root).merge(Deletion{Path: string(root.Path), Revision: revision})
}

// Drop forgets the root with a path, if the table has that root.
func (t *Table) Drop(path string) {
	t.logs = slices.DeleteFunc(t.logs, func(l *log) bool { return string(l.root.Path) == path })
}

// bytes returns the memory of all records.
func (t *Table) bytes() (sum int64) {
	for _, l := range t.logs {
		sum += l.bytes
	}
	return sum
}

// record returns the record with a number, or nil if it is merged.
func (l *log) record(number int64) *record {
	if number < l.first {
		return nil
	}
	return &l.records[number-l.first]
}

// add appends a record.
func (l *log) add(d Deletion) {
	d.Path = strings.Clone(d.Path)
	r := record{Deletion: d, earlier: l.newest[d.Path], bytes: recordBytes + int64(len(d.Path))}
	r.key, _ = l.root.Path.Key(d.Path)
	if last := l.record(r.earlier); last != nil && slices.Equal(last.ACL, d.ACL) {
		r.earlier = last.earlier
	}
	if count := len(l.records); count > 0 && slices.Equal(l.records[count-1].ACL, d.ACL) {
		r.ACL = l.records[count-1].ACL
	} else {
		r.bytes += tree.ACLBytes(d.ACL)
	}
	l.newest[d.Path] = l.first + int64(len(l.records))
	l.records = append(l.records, r)
	l.bytes += r.bytes
}

// mergeOldest moves the oldest record to the merged ones.
func (l *log) mergeOldest() {
	oldest := l.records[0]
	if l.newest[oldest.Path] == l.first {
		delete(l.newest, oldest.Path)
	}
	l.records[0] = record{}
	l.records = l.records[1:]
	l.first++
	l.bytes -= oldest.bytes
	l.merge(oldest.Deletion)
}

// merge widens the merged record that has the ACL of a deletion, or adds a merged record.
func (l *log) merge(d Deletion) {
	if len(d.Path) > maxMergedBytes {
		d.Path = string(l.root.Path)
	}
	hasACL := func(m Deletion) bool { return slices.Equal(m.ACL, d.ACL) }
	if !slices.ContainsFunc(l.merged, hasACL) && (len(l.merged) >= maxMerged || tree.ACLBytes(d.ACL) > maxMergedBytes) {
		d.ACL = nil
	}
	at := slices.IndexFunc(l.merged, hasACL)
	if at < 0 {
		l.merged = append(l.merged, d)
		return
	}
	m := &l.merged[at]
	m.Revision = max(m.Revision, d.Revision)
	for !sdk.Below(d.Path, m.Path) {
		m.Path, _ = sdk.SplitPath(m.Path)
	}
}
