package queue

import (
	"container/list"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// A write to a longer path counts as one to an ancestor, so that its record stays small.
const (
	maxDepth = 8
	maxPath  = 256 // bytes
)

// order knows which writes must wait for which. It holds those that wait or are being served, in lines by their arrival.
type order struct {
	lines    map[line]*list.List // of *write; none is empty
	arrivals uint64
}

// line names the writes to a path, or those below it.
type line struct {
	path  string
	below bool
}

// strangers is the line of the writes from new inboxes. Any later write may come from the same connection.
var strangers = line{}

// write is the record of one request that changes the tree.
type write struct {
	path    string
	arrival uint64
	places  []place
	blocked []*client // whose next request waits for this one
}

// place is where a write stands in a line.
type place struct {
	line
	entry *list.Element
}

// add records a write to a valid path, behind all others.
func (o *order) add(path string, stranger bool) *write {
	path = path[:min(len(path), maxPath+1)]
	for len(path) > maxPath || strings.Count(path, "/") > maxDepth {
		path = path[:max(strings.LastIndexByte(path, '/'), 1)]
	}
	o.arrivals++
	w := &write{path: strings.Clone(path), arrival: o.arrivals}
	o.join(w, line{path: w.path})
	for above := w.path; above != "/"; {
		above, _ = sdk.SplitPath(above)
		o.join(w, line{path: above, below: true})
	}
	if stranger {
		o.join(w, strangers)
	}
	return w
}

func (o *order) join(w *write, l line) {
	if o.lines[l] == nil {
		o.lines[l] = list.New()
	}
	w.places = append(w.places, place{l, o.lines[l].PushBack(w)})
}

// remove forgets a write that is served or refused.
func (o *order) remove(w *write) {
	for _, p := range w.places {
		if o.lines[p.line].Remove(p.entry); o.lines[p.line].Len() == 0 {
			delete(o.lines, p.line)
		}
	}
}

// blocker returns an earlier write for which w must wait, or nil. It prefers the one just before w, so that the end of a
// write wakes few clients.
func (o *order) blocker(w *write) *write {
	rivals := []line{{path: w.path, below: true}, strangers}
	for _, p := range w.places {
		if p.below {
			rivals = append(rivals, line{path: p.path})
		} else if before := p.entry.Prev(); before != nil {
			return before.Value.(*write)
		}
	}
	for _, l := range rivals {
		if writes := o.lines[l]; writes != nil && writes.Front().Value.(*write).arrival < w.arrival {
			return writes.Front().Value.(*write)
		}
	}
	return nil
}
