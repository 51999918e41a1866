package tree

import (
	"container/heap"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// Node is a node as an image has it. Data and ACL are shared, may be kept and must not be changed.
type Node struct {
	Path string
	Data []byte // nil and empty are different values
	ACL  []sdk.ACL
	Stat sdk.Stat

	Counted *sdk.Counted // only of a value of a counted subtree, and of its root
}

// Walk goes through what an image has at a path and below it: each node before its children, children in ascending order
// of their names. It is used by one goroutine at a time, until the image is released.
type Walk struct {
	walk
	lock Locker
	root number // the next node, if it is the first
}

// Walk begins a walk at path, which has nothing to give if the image has no such node. It takes the lock for one moment
// after the other, each Next for one.
func (i *Image) Walk(path string, lock Locker) *Walk {
	w := &Walk{walk: walk{image: i}, lock: lock, root: i.find(path, lock)}
	if path != rootPath {
		w.path = append(w.path, path...)
	}
	return w
}

// Next fills dst with the nodes that come next and returns how many: 0 only at the end, for a dst that has room. It asks
// for no permission.
func (w *Walk) Next(dst []Node) (n int) {
	for n == 0 && len(dst) > 0 && (w.root != 0 || !w.done()) {
		w.sort()
		n = w.fill(dst)
	}
	return n
}

func (w *Walk) fill(dst []Node) (n int) {
	w.lock.Lock()
	defer w.lock.Unlock()
	if w.root != 0 {
		dst[0], n = w.node(w.root), 1
		w.root = 0
	}
	for n < min(len(dst), walkAhead) {
		at, _, ok := w.next()
		if !ok {
			break
		}
		dst[n] = w.node(at)
		n++
	}
	return n
}

// walkAhead is how many nodes are taken while the lock is held.
const walkAhead = 256

// node is what there is of the node at hand, whose children come next.
func (w *Walk) node(at number) Node {
	v := w.image.view(at)
	path := rootPath
	if len(w.path) > 0 {
		path = string(w.path)
	}
	w.enter(at, &v)
	return Node{Path: path, Data: v.data, ACL: v.acl.entries, Stat: v.stat(), Counted: v.counted()}
}

// walk goes through the nodes of an image, each before its children, children in ascending order of their names. It keeps
// its own stack: the depth of the tree is its clients' to choose.
type walk struct {
	image *Image
	open  []dir  // nodes whose children are to come, each below the one before it
	path  []byte // of the innermost of them, "" for the root
	spare []kid  // the memory of a finished dir, for the next one
}

// dir is what is still to come of the children of a node.
type dir struct {
	path   int    // length of its path
	next   number // the next child to be gathered of those that are there
	left   leavers
	listed bool  // all of them are gathered
	fresh  []kid // gathered in this stretch of the lock
	first  []kid // the memory of the first stretch
	runs   runs  // gathered before
	kids   []kid // in order: those that come next
	room   []kid // where they are put together when there are many
}

const (
	manyKids  = 256  // more are sorted between two stretches of the lock
	gatherOne = 1024 // so many are gathered in one stretch of the lock
)

// enter has the children of a node come next. The lock is held.
func (w *walk) enter(at number, v *view) {
	if v.children == 0 {
		return
	}
	d := dir{left: w.image.left(at), path: len(w.path)}
	if size := int(min(v.children, gatherOne)); cap(w.spare) < size {
		w.spare = make([]kid, 0, size)
	}
	d.fresh, d.first, w.spare = w.spare, w.spare, nil
	if family := w.image.tree.nodes.at(at).family; family != 0 {
		d.next = w.image.tree.nodes.families.at(family).first
	}
	w.open = append(w.open, d)
}

// next is the next node; ok is false at the end, and when the lock should be let go of for a moment, for sort to do its
// work. The lock is held.
func (w *walk) next() (at number, name string, ok bool) {
	for len(w.open) > 0 {
		d := &w.open[len(w.open)-1]
		switch {
		case len(d.kids) > 0:
			kid := d.kids[0]
			d.kids = d.kids[1:]
			w.path = append(append(w.path[:d.path], '/'), kid.name...)
			return kid.at, kid.name, true
		case !d.listed:
			if w.gather(d); !d.listed {
				return 0, "", false
			}
		case len(d.fresh) > manyKids || d.runs.left():
			return 0, "", false
		case len(d.fresh) > 0:
			d.sort()
		default:
			if cap(d.first) > cap(w.spare) {
				w.spare = d.first
			}
			w.open = w.open[:len(w.open)-1]
		}
	}
	return 0, "", false
}

// done reports whether the walk is at its end.
func (w *walk) done() bool { return len(w.open) == 0 }

// gather lists some of the children of a node: first those that are there, then those that have left by then. New ones stand
// before those that were there, and one that leaves goes on knowing the next, so no child that the image has is missed; it
// may come twice when it left in between.
func (w *walk) gather(d *dir) {
	if d.fresh == nil {
		d.fresh = make([]kid, 0, gatherOne)
	}
	for range gatherOne {
		at := d.next
		if at != 0 {
			d.next = w.image.tree.nodes.at(at).next
		} else if at = d.left.next(); at == 0 {
			d.listed = true
			return
		}
		if w.image.has(at) {
			d.fresh = append(d.fresh, kid{w.image.tree.nodes.name(w.image.tree.nodes.at(at)), at})
		}
	}
}

// sort makes the children that come next ready, as far as they are there. It needs no lock, and does no more at a time than
// comes of one stretch of it.
func (w *walk) sort() {
	if len(w.open) > 0 {
		w.open[len(w.open)-1].sort()
	}
}

func (d *dir) sort() {
	d.runs.add(d.fresh)
	d.fresh = nil
	if d.listed && len(d.kids) == 0 {
		d.kids, d.room = d.runs.take(d.room)
	}
}

// kid is a child that was gathered. Its name is in a block of records, and good without the lock.
type kid struct {
	name string
	at   number
}

// runs are the children of a node as they were gathered, some at a time, in no order. They are put in order some at a time
// too: however many there are, nothing that is done here takes long, and no slice of pointers is long: where the garbage
// collector is at work, to grow one is a pause for all.
type runs struct {
	heap byFirst // each run in ascending order of names
	last number  // the child that was taken last
}

// add takes over children that come in no order.
func (r *runs) add(run []kid) {
	if len(run) > 0 {
		slices.SortFunc(run, func(a, b kid) int { return strings.Compare(a.name, b.name) })
		heap.Push(&r.heap, run)
	}
}

// left reports whether there is something to take.
func (r *runs) left() bool { return len(r.heap) > 0 }

// take gives the children that come next, in ascending order, each once, though one may have been added twice. They may be
// put in room, which is given back.
func (r *runs) take(room []kid) (next, back []kid) {
	if room == nil && len(r.heap) > 1 {
		room = make([]kid, gatherOne)
	}
	if len(r.heap) == 1 {
		next = heap.Pop(&r.heap).([]kid)
	} else {
		next = r.merge(room[:0])
	}
	next = slices.CompactFunc(next, func(a, b kid) bool { return a.at == b.at })
	if len(next) > 0 && next[0].at == r.last {
		next = next[1:]
	}
	if len(next) > 0 {
		r.last = next[len(next)-1].at
	}
	return next, room
}

// merge fills dst from the runs.
func (r *runs) merge(dst []kid) []kid {
	for len(dst) < cap(dst) && len(r.heap) > 0 {
		first := &r.heap[0]
		dst = append(dst, (*first)[0])
		if *first = (*first)[1:]; len(*first) > 0 {
			heap.Fix(&r.heap, 0)
		} else {
			heap.Pop(&r.heap)
		}
	}
	return dst
}

// byFirst is a heap of runs, none of them empty: the one with the least child is the first.
type byFirst [][]kid

// Len, Less, Swap, Push and Pop implement heap.Interface.
func (h byFirst) Len() int           { return len(h) }
func (h byFirst) Less(i, j int) bool { return h[i][0].name < h[j][0].name }
func (h byFirst) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *byFirst) Push(run any)      { *h = append(*h, run.([]kid)) }

func (h *byFirst) Pop() any {
	last := len(*h) - 1
	run := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return run
}
