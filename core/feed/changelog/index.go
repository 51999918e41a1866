package changelog

import (
	"slices"
	"sort"
)

// index lists blocks, oldest first. Its methods never change an element of the list, so a copy of the list stays valid.
type index struct{ blocks []*block }

func (x *index) add(b *block) {
	if len(x.blocks) > 0 {
		b.before = x.last().through()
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
	end := x.search(until)
	return measure(x.blocks[min(x.search(after), end):end]).size
}

// firstFile returns the blocks that are in the same file as the first.
func firstFile(blocks []*block) []*block {
	return blocks[:sort.Search(len(blocks), func(i int) bool { return blocks[i].file != blocks[0].file })]
}

// amount measures blocks.
type amount struct {
	size   int64 // of their changes, without details
	weight int64 // toward Config.Bytes: details and ACLs are free until they double the size
	stored int64 // the bytes on disk
}

// through returns the amount of the block and those before it.
func (b *block) through() amount {
	stored := b.end() - b.offset
	return amount{b.before.size + b.size, b.before.weight + max(b.size, stored/2), b.before.stored + stored}
}

// measure returns the amount of blocks that follow each other in an index.
func measure(blocks []*block) amount {
	if len(blocks) == 0 {
		return amount{}
	}
	start, end := blocks[0].before, blocks[len(blocks)-1].through()
	return amount{end.size - start.size, end.weight - start.weight, end.stored - start.stored}
}
