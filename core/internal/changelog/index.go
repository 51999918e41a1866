package changelog

import (
	"slices"
	"sort"
)

// index lists blocks, oldest first. Its methods never change an element of the list, so a copy of the list stays valid.
type index struct{ blocks []*block }

// set replaces the blocks.
func (x *index) set(blocks []*block) {
	x.blocks = nil
	for _, b := range blocks {
		x.add(b)
	}
}

func (x *index) add(b *block) {
	if b.total = b.size; len(x.blocks) > 0 {
		b.total += x.last().total
	}
	x.blocks = append(x.blocks, b)
}

func (x *index) last() *block { return x.blocks[len(x.blocks)-1] }

// search returns the number of blocks that end at a zxid or before.
func (x *index) search(zxid int64) int {
	return sort.Search(len(x.blocks), func(i int) bool { return x.blocks[i].last.zxid > zxid })
}

// dropThrough drops a block and all before it, and reports whether the index had the block.
func (x *index) dropThrough(b *block) bool {
	i := x.search(b.after.zxid)
	if i == len(x.blocks) || x.blocks[i] != b {
		return false
	}
	x.blocks = slices.Clone(x.blocks[i+1:])
	return true
}

// sizeBetween returns the size of the blocks that end after one zxid, and at another or before.
func (x *index) sizeBetween(after, until int64) int64 {
	first, end := x.search(after), x.search(until)
	if first >= end {
		return 0
	}
	return x.blocks[end-1].total - x.blocks[first].total + x.blocks[first].size
}

// firstFile returns the blocks that are in the same file as the first.
func firstFile(blocks []*block) []*block {
	return blocks[:sort.Search(len(blocks), func(i int) bool { return blocks[i].file != blocks[0].file })]
}

// weigh returns the size of some blocks as Config.Bytes counts it, and their bytes on disk.
func weigh(blocks []*block) (size, stored int64) {
	for _, b := range blocks {
		size, stored = size+b.weight(), stored+b.end()-b.offset
	}
	return size, stored
}

// weight returns what the block counts toward Config.Bytes. Details and ACLs are free until they double the size.
func (b *block) weight() int64 { return max(b.size, int64(b.length)/2) }
