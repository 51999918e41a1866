package tree

// backlog has the entries of an index while a tree is loaded, in groups by the highest byte of their hashes. The segments of
// one group fit into the processor's cache, so adding group by group takes a fraction of the time of a random order.
type backlog struct {
	groups [256]struct {
		full [][]slot
		open []slot
	}
	count  int
	memory Allocator
}

const backlogPiece = 2048 // entries

func (b *backlog) add(e slot) {
	g := &b.groups[e.hash>>24]
	if len(g.open) == backlogPiece {
		g.full, g.open = append(g.full, g.open), allocate[[backlogPiece]slot](b.memory)[:0]
	}
	g.open = append(g.open, e)
	b.count++
}

// hold makes an empty index collect its entries. It finds nothing until settle has added them.
func (x *index) hold(memory Allocator) { x.later = &backlog{memory: memory} }

// settle adds the entries that the index has collected.
func (x *index) settle() {
	later := x.later
	x.later = nil
	for later.count > segmentRoom*5/6<<x.depth && x.depth < maxDepth {
		x.depth++
	}
	x.segments = make([]*segment, 1<<x.depth)
	for i := range x.segments {
		x.segments[i] = allocate[segment](later.memory)
		x.segments[i].depth = x.depth
	}
	for _, g := range &later.groups {
		for _, piece := range append(g.full, g.open) {
			for _, e := range piece {
				x.add(e.hash, e.node)
			}
		}
	}
}
