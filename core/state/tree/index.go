package tree

import "hash/maphash"

// index finds children by parent and name. It is one hash table for the whole tree, cut into segments: a segment that is
// full is split in two, so that no write ever waits for more than a few hundred entries to move. It holds no pointer that
// the collector must follow but those to segments. Nobody can see the order that hashes give, so the seed may be random,
// and clients cannot choose names that collide.
type index struct {
	seed     maphash.Seed
	segments []*segment // by the highest bits of the hash; a shallow segment stands here several times
	depth    uint8      // bits that choose a segment
	later    *backlog   // entries that settle is to add; nil when they are added at once
	loaded   int        // has no meaning; it keeps the compiler from dropping the loads of Prefetch
}

// segment is an open table: an entry stands at the place its hash gives it, or as soon as possible after it.
type segment struct {
	slots [segmentSlots]slot
	used  int
	depth uint8 // bits of the hash that all entries have in common
}

type slot struct {
	hash uint32
	node number
}

const (
	segmentSlots = 510 // so that a segment takes 4096 bytes
	segmentRoom  = segmentSlots * 3 / 4
)

func newIndex() index {
	return index{seed: maphash.MakeSeed(), segments: []*segment{new(segment)}}
}

// hash is the number by which a child is found.
func (x *index) hash(parent number, name string) uint32 {
	h := maphash.String(x.seed, name) ^ uint64(parent)*0x9e3779b97f4a7c15
	return uint32(h * 0xff51afd7ed558ccd >> 32)
}

func (x *index) segment(hash uint32) *segment { return x.segments[uint64(hash)<<x.depth>>32] }

// find is the entry of that hash which is the one, or 0.
func (x *index) find(hash uint32, is func(number) bool) number {
	slots := &x.segment(hash).slots
	for i := hash % segmentSlots; slots[i].node != 0; i = (i + 1) % segmentSlots {
		if slots[i].hash == hash && is(slots[i].node) {
			return slots[i].node
		}
	}
	return 0
}

// add enters a node that is not there yet.
func (x *index) add(hash uint32, n number) {
	if x.later != nil {
		x.later.add(slot{hash, n})
		return
	}
	s := x.segment(hash)
	for s.used == segmentRoom {
		x.split(s, hash)
		s = x.segment(hash)
	}
	s.add(slot{hash, n})
}

func (s *segment) add(e slot) {
	i := e.hash % segmentSlots
	for s.slots[i].node != 0 {
		i = (i + 1) % segmentSlots
	}
	s.slots[i] = e
	s.used++
}

// split moves half of a segment, in which the hash lies, to a new one.
func (x *index) split(s *segment, hash uint32) {
	if s.depth == x.depth {
		x.double()
	}
	s.depth++
	entries := s.slots
	*s = segment{depth: s.depth}
	low, high := s, &segment{depth: s.depth}
	for _, e := range &entries {
		switch {
		case e.node == 0:
		case e.hash<<(s.depth-1)>>31 == 0:
			low.add(e)
		default:
			high.add(e)
		}
	}
	span := 1 << (x.depth - s.depth) // how often each of the two stands among the segments
	first := int(uint64(hash)<<x.depth>>32) / (2 * span) * (2 * span)
	for i := range span {
		x.segments[first+i], x.segments[first+span+i] = low, high
	}
}

// maxDepth is enough for a thousand million nodes: only hashes that do not spread go beyond.
const maxDepth = 22

// double lets one bit more choose a segment.
func (x *index) double() {
	if x.depth == maxDepth {
		panic("tree: too many nodes have the same hash")
	}
	doubled := make([]*segment, 0, 2*len(x.segments))
	for _, s := range x.segments {
		doubled = append(doubled, s, s)
	}
	x.segments, x.depth = doubled, x.depth+1
}

// drop takes out the entry of a node. Those that had to stand further on because of it move up.
func (x *index) drop(hash uint32, n number) {
	s := x.segment(hash)
	i := hash % segmentSlots
	for s.slots[i].node != n {
		i = (i + 1) % segmentSlots
	}
	s.used--
	for next := (i + 1) % segmentSlots; s.slots[next].node != 0; next = (next + 1) % segmentSlots {
		home := s.slots[next].hash % segmentSlots
		if (next+segmentSlots-home)%segmentSlots >= (next+segmentSlots-i)%segmentSlots {
			s.slots[i] = s.slots[next]
			i = next
		}
	}
	s.slots[i] = slot{}
}

// largeTree is the number of nodes from which the index is too large for the processor's caches.
const largeTree = 1 << 18

// Prefetch loads the index entries of paths into the processor's cache, for writes that follow. In a large tree, each write
// would wait for the main memory; here these waits overlap. It changes no node, and needs the tree for itself.
func (t *Tree) Prefetch(paths []string) {
	if t.nodes.count < largeTree || len(paths) < 2 {
		return
	}
	hashes := make([]uint32, 0, 64)
	last, parent := "", t.nodes.root
	for _, path := range paths {
		above, name, _ := cut(path)
		if above != last {
			last, parent = above, t.nodes.find(above)
		}
		hashes = append(hashes, t.nodes.index.hash(parent, name))
	}
	for _, hash := range hashes {
		s := t.nodes.index.segment(hash)
		t.nodes.index.loaded += s.used + int(s.slots[hash%segmentSlots].node)
	}
}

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
