package tree

// largeTree is the number of nodes from which the index is too large for the processor's caches.
const largeTree = 1 << 18

// Prefetch loads the index entries of paths into the processor's cache, for writes that follow. In a large tree, each write
// would wait for the main memory; here these waits overlap. It changes no node, and needs the tree for itself.
func (t *Tree) Prefetch(paths []string) {
	if t.count < largeTree || len(paths) < 2 {
		return
	}
	hashes := make([]uint32, 0, 64)
	last, parent := "", t.root
	for _, path := range paths {
		above, name, _ := cut(path)
		if above != last {
			last, parent = above, t.find(above)
		}
		hashes = append(hashes, t.index.hash(parent, name))
	}
	for _, hash := range hashes {
		s := t.index.segment(hash)
		t.prefetched += s.used + int(s.slots[hash%segmentSlots].node)
	}
}
