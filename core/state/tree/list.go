package tree

import (
	"slices"
	"strings"
)

// list is the names of a node's children in ascending order, made when somebody asks for them. Children that come and go
// afterwards are noted beside it, and the next who asks gets a new list made of both: that is a copy, where to gather and
// sort all of them again takes ten times as long.
type list struct {
	names   []string // never changed
	spent   int      // names that have left since all of them were copied into one piece of memory
	changes []arrival
	pending bool // the names are being gathered: only the changes are there
}

// arrival is a child that has come, or gone.
type arrival struct {
	name string
	gone bool
}

// missing reports whether there are no names.
func (l *list) missing() bool { return l == nil || l.pending }

// note takes down a change; ok is false when there are so many that a new list is no dearer.
func (l *list) note(name string, gone bool) (ok bool) {
	l.changes = append(l.changes, arrival{name, gone})
	return l.pending || len(l.changes) <= 16+len(l.names)/4
}

// merge makes a list, with room for so many names, of what has become of the children with some of the changes, the
// earliest. It may be done while more of them are noted.
func (l *list) merge(changes []arrival, room int64) *list {
	changes = slices.Clone(changes)
	slices.SortStableFunc(changes, func(a, b arrival) int { return strings.Compare(a.name, b.name) })
	merged := &list{names: make([]string, 0, room), spent: l.spent}
	rest := l.names
	for i, c := range changes {
		if i+1 < len(changes) && changes[i+1].name == c.name {
			continue // the last word counts
		}
		at, found := slices.BinarySearch(rest, c.name)
		merged.names = append(merged.names, rest[:at]...)
		if found {
			at++
			merged.spent++
		}
		if rest = rest[at:]; !c.gone {
			merged.names = append(merged.names, strings.Clone(c.name))
		}
	}
	merged.names = append(merged.names, rest...)
	if merged.spent > 64+len(merged.names) {
		merged.names, merged.spent = owned(merged.names), 0
	}
	return merged
}

// fewChanges are as many as are cheaper to patch in than to merge.
const fewChanges = 16

// patch brings a few changes into a list that nobody else has yet, without copying it.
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

// Ready reports whether a read of the children at path takes little time: there are not many, or their names are at hand.
func (t *Tree) Ready(path string) bool {
	f := t.nodes.crowd(t.nodes.find(path))
	if f == nil || f.listed > maxListed { // such a read is refused
		return true
	}
	held := f.sorted.Load()
	return !held.missing() && len(held.changes) == 0
}

// Prepare makes the names of the children at path ready for reads to come, without keeping anyone waiting for long: it
// takes the locks for one short stretch after the other. Alone is held by who needs the tree for himself, shared by
// readers. What changes meanwhile is brought in too, but twice at most: where children never rest the reader does the rest.
// One call at a time, please: who comes second finds nothing to do.
func (t *Tree) Prepare(path string, alone, shared Locker) {
	l := lister{&t.nodes, t.Capture, path, alone, shared}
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
		if u.family = l.nodes.crowd(l.nodes.find(l.path)); u.family != nil && !u.family.sorted.Load().missing() {
			u.held = u.family.sorted.Load()
			u.changes, room = u.held.changes, room+int64(u.family.children)
		}
	})
	if len(u.changes) == 0 {
		return
	}
	u.list = u.held.merge(u.changes, room)
	for patches := maxPatches; ; patches-- {
		rest := u.publish(l.shared, patches > 0)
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
