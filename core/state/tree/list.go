package tree

import (
	"iter"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// list is the names of a node's children in ascending order, made when somebody asks for them. Children that come and go
// afterwards are noted beside it, and the next who asks gets a new list made of both: that is a copy, where to gather and
// sort all of them again takes ten times as long. A reader of a page gets a list in parts, and copies only the parts that
// have changed.
type list struct {
	names   []string   // never changed; nil if the list is in parts
	parts   [][]string // never changed, and none is empty; nil if the list is in one slice
	spent   int        // names that have left since all of them were copied into one piece of memory
	changes []arrival
	pending bool // the names are being gathered: only the changes are there
}

// partSize is the number of names to which a list is cut. A part is cut again when it has twice as many.
const partSize = 256

// arrival is a child that has come, or gone.
type arrival struct {
	name string
	gone bool
}

// missing reports whether there are no names.
func (l *list) missing() bool { return l == nil || l.pending }

// serves reports whether the list is up to date, and has the form that a reader of a page or of all names needs.
func (l *list) serves(paged bool) bool {
	return !l.missing() && len(l.changes) == 0 && (paged || l.parts == nil)
}

// note takes down a change; ok is false when there are so many that a new list is no dearer.
func (l *list) note(name string, gone bool, children int) (ok bool) {
	l.changes = append(l.changes, arrival{name, gone})
	return l.pending || len(l.changes) <= 16+children/4
}

// merge makes a list of what has become of the children with some of the changes, the earliest. It may be done while more
// of them are noted. A list in one slice gets room for so many names.
func (l *list) merge(changes []arrival, room int64, paged bool) *list {
	merged, count := &list{spent: l.spent}, 0
	parts := l.split()
	if paged {
		merged.parts = make([][]string, 0, len(parts)+1)
	} else {
		merged.names = make([]string, 0, room)
	}
	changes = latest(changes)
	for i, part := range parts {
		own := 0 // the changes before the next part
		for own < len(changes) && (i+1 == len(parts) || changes[own].name < parts[i+1][0]) {
			own++
		}
		if paged {
			count += merged.addPart(part, changes[:own])
		} else {
			merged.names = merged.appendChanged(merged.names, part, changes[:own])
		}
		changes = changes[own:]
	}
	if merged.spent > 64+count+len(merged.names) {
		if paged {
			return merged.merge(nil, int64(count), false)
		}
		merged.names, merged.spent = owned(merged.names), 0
	}
	return merged
}

// latest returns the last change of each name, in the order of the names.
func latest(changes []arrival) []arrival {
	changes = slices.Clone(changes)
	slices.Reverse(changes)
	slices.SortStableFunc(changes, func(a, b arrival) int { return strings.Compare(a.name, b.name) })
	return slices.CompactFunc(changes, func(a, b arrival) bool { return a.name == b.name })
}

// split returns the names in at least one part. Only the part of an empty list is empty.
func (l *list) split() [][]string {
	switch {
	case len(l.parts) > 0:
		return l.parts
	case len(l.names) > partSize:
		return slices.Collect(slices.Chunk(l.names, partSize))
	}
	return [][]string{l.names}
}

// addPart appends a part with its changes to a list that nobody else has yet, and returns the number of its names.
func (l *list) addPart(part []string, changes []arrival) int {
	if len(changes) > 0 {
		part = l.appendChanged(make([]string, 0, len(part)+len(changes)), part, changes)
	}
	if len(part) >= 2*partSize {
		l.parts = slices.AppendSeq(l.parts, slices.Chunk(part, partSize))
	} else if len(part) > 0 {
		l.parts = append(l.parts, part)
	}
	return len(part)
}

// appendChanged appends names with their latest changes to dst, and counts the names that leave as spent.
func (l *list) appendChanged(dst, names []string, changes []arrival) []string {
	for _, c := range changes {
		at, found := slices.BinarySearch(names, c.name)
		dst = append(dst, names[:at]...)
		if found {
			at++
			l.spent++
		}
		names = names[at:]
		if !c.gone {
			dst = append(dst, strings.Clone(c.name))
		}
	}
	return append(dst, names...)
}

// after returns the names that follow a name, and their number. It ignores the changes.
func (l *list) after(name string) (names iter.Seq[string], count int) {
	parts := l.parts
	if parts == nil {
		parts = [][]string{l.names}
	}
	skipped, _ := slices.BinarySearchFunc(parts, name, func(part []string, name string) int {
		if len(part) == 0 || part[len(part)-1] <= name {
			return -1
		}
		return 1
	})
	if parts = parts[skipped:]; len(parts) == 0 {
		return slices.Values([]string{}), 0
	}
	first, found := slices.BinarySearch(parts[0], name)
	if found {
		first++
	}
	for _, part := range parts {
		count += len(part)
	}
	return func(yield func(string) bool) {
		from := first
		for _, part := range parts {
			for _, name := range part[from:] {
				if !yield(name) {
					return
				}
			}
			from = 0
		}
	}, count - first
}

// fewChanges are as many as are cheaper to patch in than to merge.
const fewChanges = 16

// patch brings a few changes into a list in one slice that nobody else has yet, without copying it.
func (l *list) patch(changes []arrival) {
	for _, c := range changes {
		at, found := slices.BinarySearch(l.names, c.name)
		switch {
		case c.gone && found:
			l.names = slices.Delete(l.names, at, at+1)
			l.spent++
		case !c.gone && !found:
			l.names = slices.Insert(l.names, at, strings.Clone(c.name))
		}
	}
}

// owned copies names into one piece of memory, in place of where they were.
func owned(names []string) []string {
	size := 0
	for _, name := range names {
		size += len(name)
	}
	text := make([]byte, 0, size)
	for i, name := range names {
		text = append(text, name...)
		names[i] = lent(text[len(text)-len(name):])
	}
	return names
}

// order makes a list of the children of a family. It has the names in memory of its own, so that a list that is held for
// long holds no block.
func (t *nodeTable) order(f *family) *list {
	names := make([]string, 0, f.children)
	for at := f.first; at != 0; at = t.at(at).next {
		names = append(names, t.name(t.at(at)))
	}
	slices.Sort(names)
	return &list{names: owned(names)}
}

// longList is how many children are so many that their names are not gathered, sorted or copied in one go while others wait.
const longList = 4096

// Ready reports whether a read of children takes little time: there are not many, or their names are at hand.
func (t *Tree) Ready(op *sdk.Op) bool {
	f := t.nodes.crowd(t.nodes.find(op.Path))
	if f == nil || f.listed > maxListed { // such a read is refused
		return true
	}
	return f.sorted.Load().serves(op.Kind == sdk.OpListChildren)
}

// Prepare makes the names of the children ready for a read to come, without keeping anyone waiting for long: it
// takes the locks for one short stretch after the other. Alone is held by who needs the tree for himself, shared by
// readers. What changes meanwhile is brought in too, but twice at most: where children never rest the reader does the rest.
// One call at a time, please: who comes second finds nothing to do.
func (t *Tree) Prepare(op *sdk.Op, alone, shared Locker) {
	l := lister{&t.nodes, t.Capture, op.Path, op.Kind == sdk.OpListChildren, alone, shared}
	var f *family
	if locked(shared, func() { f = l.unlisted() }); f != nil {
		l.compile()
	}
	l.update()
}

// lister makes the list of the many children of one node while writes continue.
type lister struct {
	nodes         *nodeTable
	capture       func() *Image
	path          string
	paged         bool // the reader needs only a page
	alone, shared Locker
}

// unlisted returns the family if it is large and has no list, else nil. The caller holds a lock.
func (l lister) unlisted() *family {
	if f := l.nodes.crowd(l.nodes.find(l.path)); f != nil && f.sorted.Load().missing() {
		return f
	}
	return nil
}

// compile makes a list of the children if they are many and there is none.
func (l lister) compile() {
	var image *Image
	var f *family
	at, pending := number(0), &list{pending: true}
	locked(l.alone, func() {
		at = l.nodes.find(l.path)
		if f = l.unlisted(); f != nil {
			image = l.capture()
			f.sorted.Store(pending)
		}
	})
	if image == nil {
		return
	}
	names := image.names(at, l.shared)
	locked(l.alone, func() {
		if f.sorted.Load() == pending {
			f.sorted.Store(&list{names: names, changes: pending.changes})
		}
		image.Release()
	})
}

// update brings what has changed into the list of the children, if they are many and there is one.
func (l lister) update() {
	u := renewal{}
	room := int64(fewChanges)
	locked(l.shared, func() {
		if u.family = l.nodes.crowd(l.nodes.find(l.path)); u.family == nil {
			return
		}
		if held := u.family.sorted.Load(); !held.missing() && !held.serves(l.paged) {
			u.held, u.changes, room = held, held.changes, room+int64(u.family.children)
		}
	})
	if u.held == nil {
		return
	}
	u.list = u.held.merge(u.changes, room, l.paged)
	for patches := maxPatches; ; patches-- {
		rest := u.publish(l.shared, patches > 0 && !l.paged)
		if len(rest) == 0 {
			return
		}
		u.list.patch(rest)
	}
}

const maxPatches = 2

// renewal is a list under way that is to take the place of another.
type renewal struct {
	family  *family
	held    *list
	changes []arrival // of the one that is held: those that are in the new one
	list    *list
}

// publish puts the new list in place of the other, unless somebody did, or the node has gone; or it gives a few changes that
// are to be brought in before, if that may be.
func (u *renewal) publish(shared Locker, before bool) (rest []arrival) {
	locked(shared, func() {
		rest, u.changes = u.held.changes[len(u.changes):], u.held.changes
		if before && len(rest) > 0 && len(rest) <= fewChanges {
			return
		}
		u.list.names, u.list.changes = slices.Clip(u.list.names), slices.Clone(rest)
		u.family.sorted.CompareAndSwap(u.held, u.list)
		rest = nil
	})
	return rest
}

// names lists the children that a node had, of which there was at least one.
func (i *Image) names(at number, lock Locker) []string {
	w := walk{image: i}
	var names []string
	locked(lock, func() {
		v := i.view(at)
		w.enter(at, &v)
		names = make([]string, 0, v.children)
	})
	d := &w.open[0]
	for !d.listed {
		locked(lock, func() { w.gather(d) })
		d.sort()
	}
	for ; len(d.kids) > 0; d.sort() {
		for _, kid := range d.kids {
			names = append(names, kid.name)
		}
		d.kids = nil
	}
	return owned(names)
}

func locked(lock Locker, do func()) {
	lock.Lock()
	defer lock.Unlock()
	do()
}
