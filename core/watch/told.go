package watch

import (
	"hash/fnv"
	"slices"
)

// Told says up to which zxid a client has read the events of its lasting watches, from connections that have ended. It
// knows two of them: a client whose second connection broke before it had set all watches again has read the events of the
// others on the first one. Told does not change.
type Told struct {
	last, before *toldWatches
}

// toldWatches are the lasting watches of one connection. Up to a zxid the client has read all their events.
type toldWatches struct {
	persistent, recursive []string
	upTo                  int64
	sorted                bool
}

// Stays lists the paths of the watches of id that stay. The strings belong to the table and never change.
func (t *Table) Stays(id ID) (persistent, recursive []string) {
	who := t.byID[id]
	if who == 0 {
		return nil, nil
	}
	w := t.watchers.at(who)
	p, r := int(w.ofKind[Persistent-1]), int(w.ofKind[Recursive-1])
	persistent, recursive = slices.Grow(persistent, p), slices.Grow(recursive, r)
	for i := w.watches.first; len(persistent)+len(recursive) < p+r; i = t.watches.at(i).near[ofWatcher].next {
		switch place := t.places.at(t.watches.at(i).place); place.kind {
		case Persistent:
			persistent = append(persistent, place.path)
		case Recursive:
			recursive = append(recursive, place.path)
		}
	}
	return persistent, recursive
}

// With is what is known when another connection has ended, whose client has read all events of these watches up to a zxid.
// It keeps the lists.
func (t Told) With(persistent, recursive []string, upTo int64) Told {
	if len(persistent)+len(recursive) == 0 {
		return t
	}
	return Told{last: &toldWatches{persistent: persistent, recursive: recursive, upTo: upTo}, before: t.last}
}

// Sorted returns the same knowledge in the form that Skip searches. A client sets a million watches again in a hundred
// requests: a caller that keeps the result pays for the whole list once, and not for each request.
func (t Told) Sorted() Told { return Told{t.last.inOrder(), t.before.inOrder()} }

func (w *toldWatches) inOrder() *toldWatches {
	if w == nil || w.sorted {
		return w
	}
	own := &toldWatches{slices.Clone(w.persistent), slices.Clone(w.recursive), w.upTo, true}
	slices.Sort(own.persistent)
	slices.Sort(own.recursive)
	return own
}

// Skip has Missed leave out the events that the client has read. It returns the zxid after which there can be others, at
// least since.
func (l *Lasting) Skip(told Told, since int64) int64 {
	told = told.Sorted()
	for _, w := range []*toldWatches{told.before, told.last} {
		if w != nil {
			raise(l.persistent, w.persistent, w.upTo)
			raise(l.recursive, w.recursive, w.upTo)
		}
	}
	first := int64(-1)
	for _, watches := range []map[string]int64{l.persistent, l.recursive} {
		for _, upTo := range watches {
			if first < 0 || upTo < first {
				first = upTo
			}
		}
	}
	return max(since, first)
}

// raise notes for those of the sorted paths that are watched up to which zxid their events were read.
func raise(watches map[string]int64, paths []string, upTo int64) {
	for path, old := range watches {
		if _, ok := slices.BinarySearch(paths, path); ok && old < upTo {
			watches[path] = upTo
		}
	}
}

// mostSummed is the largest number of watches that Sum looks at, because the caller may hold a lock.
const mostSummed = 1000

// Sum is a number by which two sets of lasting watches can be compared, whatever their order. It is 0 for an empty set, and
// for one of more than a thousand watches.
func Sum(persistent, recursive []string) (sum uint64) {
	if len(persistent)+len(recursive) > mostSummed {
		return 0
	}
	for kind, paths := range [][]string{persistent, recursive} {
		for _, path := range paths {
			hash := fnv.New64a()
			_, _ = hash.Write([]byte{byte(kind)})
			_, _ = hash.Write([]byte(path))
			sum += hash.Sum64()
		}
	}
	return sum
}
