// Package denialcount counts the writes that rules in audit mode would refuse, and keeps the counts in a file.
//
// The counts belong to one member, and are no part of the replicated state. Package admit decides what is counted and who
// may see it. Table.mu guards a table, and is never held during I/O. The caller of File.Run ends that goroutine.
package denialcount

import (
	"cmp"
	"maps"
	"slices"
	"sync"
)

// maxBytes limits the rows of a table.
const maxBytes = 8 << 20

// Scope is one definition of a rule, in one space.
type Scope struct {
	Owner      string // the space that has the rule, or ""
	Rule       string
	Definition string // differs when the rule checks something else, or was removed and installed again
	Space      string // the path of the space that has the written node, or ""
	Since      int64  // the zxid that has removed an earlier space there, whose counts only superusers see; 0: none
}

// Row counts equal denials of one writer.
type Row[E any] struct {
	Scope
	User, Writer string // a user can be many writers, for example at different addresses
	Path, Reason string
	Others       bool // the count includes other paths and reasons
	Repeats      bool // an earlier row of the writer has the same reason

	Count, First, Last int64

	Example E     // the first denial
	Version int64 // of the rules, at that denial
	Bytes   int   // of memory
}

// Overflow counts the denials whose writers found no room.
type Overflow struct {
	Scope
	Count, Version int64
}

// Snapshot is the content of a table, as a member stores and sends it.
type Snapshot[E any] struct {
	Rows      []Row[E]
	Overflows []Overflow
	LostAt    int64 // when the member found its file unreadable, in milliseconds since the Unix epoch; 0: never
}

// Table has the counts of a member. Any goroutine may call it.
type Table[E any] struct {
	changed chan struct{} // of capacity one: wakes File.Run

	mu        sync.Mutex // guards all below
	root      group[E]
	overflows map[Scope]Overflow
	lostAt    int64
}

// New returns an empty table.
func New[E any]() *Table[E] {
	return &Table[E]{changed: make(chan struct{}, 1), overflows: map[Scope]Overflow{}}
}

// Add counts a row, and reports whether the table keeps it as a new row.
func (t *Table[E]) Add(row Row[E]) (first bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	defer t.noteChange()
	writer := t.root.writerOf(&row)
	writer.count(&row)
	for t.root.bytes > maxBytes {
		if dropped := t.root.largestWriter().shrink(); dropped != nil {
			t.overflows[dropped.Scope] = Overflow{dropped.Scope, t.overflows[dropped.Scope].Count + dropped.Count, dropped.Version}
		}
	}
	return slices.Contains(writer.rows, &row)
}

// Prune deletes the counts of all definitions but the given ones, which are those of a version of the rules, by name. It
// keeps the counts of later versions, because a member that starts applies earlier versions again.
func (t *Table[E]) Prune(version int64, definitions map[string]string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, writer := range t.root.writers(nil) {
		if row := writer.rows[0]; row.Version <= version && definitions[row.Rule] != row.Definition {
			writer.resize(-writer.bytes)
			t.noteChange()
		}
	}
	for scope, overflow := range t.overflows {
		if overflow.Version <= version && definitions[scope.Rule] != scope.Definition {
			delete(t.overflows, scope)
			t.noteChange()
		}
	}
}

// Snapshot returns a copy of the counts, with the oldest row first.
func (t *Table[E]) Snapshot() Snapshot[E] {
	t.mu.Lock()
	s := Snapshot[E]{Overflows: slices.Collect(maps.Values(t.overflows)), LostAt: t.lostAt}
	for _, writer := range t.root.writers(nil) {
		for _, row := range writer.rows {
			s.Rows = append(s.Rows, *row)
		}
	}
	t.mu.Unlock()
	slices.SortStableFunc(s.Rows, func(a, b Row[E]) int { return cmp.Compare(a.First, b.First) })
	return s
}

// restore replaces the counts.
func (t *Table[E]) restore(s Snapshot[E]) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.root, t.overflows, t.lostAt = group[E]{}, map[Scope]Overflow{}, s.LostAt
	for _, row := range s.Rows {
		t.root.writerOf(&row).keep(&row)
	}
	for _, overflow := range s.Overflows {
		t.overflows[overflow.Scope] = overflow
	}
}

func (t *Table[E]) noteChange() {
	select {
	case t.changed <- struct{}{}:
	default:
	}
}
