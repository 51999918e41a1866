package tree

import (
	"encoding/binary"
	"math/bits"
	"unsafe"

	"github.com/grove-coordination/grove/core/base/bulk"
)

// records holds what is of variable size, the name and the data of every node, in blocks that are appended to and never
// written over. So what it hands out may be kept by anyone for as long as they like, while a node takes no object of
// its own. A record is
//
//	node   4 bytes, little-endian: whose it is
//	name   its length as uvarint, then its bytes
//	stat   the length of the revision as one byte, then the revision (node.go)
//	data   uvarint 0 for nil, else length + 1; then its bytes
//
// A record of more than ownBlock bytes has a block to itself.
type records struct {
	blocks []block  // the first is never used: no record lies at address zero
	free   []uint32 // numbers of blocks that are gone
	fresh  uint32   // the block that writes append to
	moved  uint32   // the block that moves append to: what was moved once will stay, and what is fresh is held by others too

	nodes  *pages[node] // whose addresses change when records move
	memory Allocator    // nil unless a tree is being loaded
}

// block is a piece of memory, and how much of it nobody has any more.
type block struct {
	bytes []byte
	dead  int
}

const (
	blockSize = 1 << 16
	ownBlock  = 1 << 13
)

// address is where a record begins.
type address struct{ block, offset uint32 }

// add writes a record.
func (r *records) add(of number, name string, data []byte, rev revision) address {
	var room [maxRevision]byte
	stat, length := rev.append(room[:0]), uint64(0)
	if data != nil {
		length = uint64(len(data)) + 1
	}
	a := r.room(&r.fresh, 4+uvarintSize(uint64(len(name)))+len(name)+1+len(stat)+uvarintSize(length)+len(data))
	b := binary.LittleEndian.AppendUint32(r.blocks[a.block].bytes, uint32(of))
	b = append(appendString(b, name), byte(len(stat)))
	b = binary.AppendUvarint(append(b, stat...), length)
	r.blocks[a.block].bytes = bulk.Append(b, data)
	return a
}

func uvarintSize(v uint64) int { return (bits.Len64(v|1) + 6) / 7 }

// move writes a record again that lies in a block that is to go.
func (r *records) move(record []byte) address {
	a := r.room(&r.moved, len(record))
	b := &r.blocks[a.block].bytes
	*b = bulk.Append(*b, record)
	return a
}

// room finds or makes a block with room for so many bytes: the open one, or the next, or one of that size.
func (r *records) room(open *uint32, size int) address {
	if size > ownBlock {
		return address{block: r.keep(make([]byte, 0, size))}
	}
	if *open == 0 || len(r.blocks[*open].bytes)+size > blockSize {
		*open = r.keep(allocate[[blockSize]byte](r.memory)[:0])
	}
	return address{*open, uint32(len(r.blocks[*open].bytes))}
}

// keep makes a block of empty memory, and returns its number.
func (r *records) keep(memory []byte) uint32 {
	b := block{bytes: memory}
	if last := len(r.free) - 1; last >= 0 {
		i := r.free[last]
		r.free, r.blocks[i] = r.free[:last], b
		return i
	}
	if len(r.blocks) == 0 {
		r.blocks = append(r.blocks, block{})
	}
	r.blocks = append(r.blocks, b)
	return uint32(len(r.blocks) - 1)
}

// at is what the record says. None of it is ever written over.
func (r *records) at(a address) (name string, rev, data []byte) {
	name, rev, data, _ = parseRecord(r.blocks[a.block].bytes[a.offset:])
	return name, rev, data
}

// name is the name in a record.
func (r *records) name(a address) string {
	name, _ := parseName(r.blocks[a.block].bytes[a.offset+4:])
	return name
}

// parseName reads the name that b begins with, and says where it ends.
func parseName(b []byte) (name string, end int) {
	length, n := uvarintAt(b, 0)
	end = n + int(length)
	return lent(b[n:end]), end
}

// parseRecord reads the record that b begins with.
func parseRecord(b []byte) (name string, rev, data []byte, size int) {
	length, at := uvarintAt(b, 4)
	name = lent(b[at : at+int(length)])
	at += len(name) + 1
	rev = b[at : at+int(b[at-1])]
	if length, size = uvarintAt(b, at+len(rev)); length > 0 {
		end := size + int(length-1)
		data, size = b[size:end:end], end
	}
	return name, rev, data, size
}

// uvarintAt reads a number that the tree itself has written, and says where it ends.
func uvarintAt(b []byte, at int) (v uint64, end int) {
	for shift := uint(0); ; shift += 7 {
		c := b[at]
		v |= uint64(c&0x7f) << (shift & 63)
		if at++; c < 0x80 {
			return v, at
		}
	}
}

// lent is b as a string that is good until b changes.
func lent(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// wasted reports whether a block holds so little that it should be emptied: a third of it is dead. One that is still
// appended to is not, nor one that holds nothing.
func (r *records) wasted(i uint32) bool {
	b := &r.blocks[i]
	return i != r.fresh && i != r.moved && len(b.bytes) > 0 && 3*b.dead >= len(b.bytes)
}

// store writes the record of a node, which has none meanwhile. The block that is full with it may have died while it was
// open: nobody looks at it again when nothing else dies there.
func (r *records) store(at number, name string, data []byte, rev revision) address {
	open := r.fresh
	a := r.add(at, name, data, rev)
	r.tidy(open)
	return a
}

// write gives a node another record.
func (r *records) write(at number, n *node, name string, data []byte, rev revision) {
	old := n.record
	n.record = address{}
	r.discard(old)
	n.record = r.store(at, name, data, rev)
}

// discard counts a record dead.
func (r *records) discard(a address) {
	b := &r.blocks[a.block]
	_, _, _, size := parseRecord(b.bytes[a.offset:])
	b.dead += size
	r.tidy(a.block)
}

// tidy moves what lives in a wasted block to another, and then tidies the one that is full with it. At most two bytes move
// for each that has died, so many moves cost no more than the writes before them.
func (r *records) tidy(i uint32) {
	if !r.wasted(i) {
		return
	}
	open := r.moved
	bytes := r.blocks[i].bytes
	for at := 0; at < len(bytes); {
		of := number(binary.LittleEndian.Uint32(bytes[at:]))
		_, _, _, size := parseRecord(bytes[at:])
		if n := r.nodes.at(of); n.record == (address{i, uint32(at)}) {
			n.record = r.move(bytes[at : at+size])
		}
		at += size
	}
	r.blocks[i], r.free = block{}, append(r.free, i) // a reader that holds a part keeps all of it in memory
	r.tidy(open)
}
