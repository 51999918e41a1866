package wasm

import "hash/maphash"

// maxGrants is how many different reads of one call add to its fuel. A server lets a rule read 10,000 nodes, each before
// and after the write.
const maxGrants = 20_000

// source says through which function a module reads.
type source byte

const (
	nodeBefore source = iota
	nodeAfter
	childrenBefore
	childrenAfter
	parameters
)

// reading identifies what a module has read.
type reading struct {
	source source
	path   uint64 // a hash, because the module chooses the length
}

var pathSeed = maphash.MakeSeed()

// grant adds fuel for an answer, as for the same bytes in the request. So the default fuel grows with the tree. Only the
// first read of a path counts, so an endless loop of reads still runs out of fuel.
func (in *instance) grant(from source, path string, size int) {
	key := reading{from, maphash.String(pathSeed, path)}
	if in.limits.perByte == 0 || in.granted[key] || len(in.granted) >= maxGrants {
		return
	}
	if in.granted == nil {
		in.granted = make(map[reading]bool)
	}
	in.granted[key] = true
	more := min(in.limits.raised(in.budget, size)-in.budget, in.limits.readFuel-in.gained)
	in.gained += more
	in.budget += more
	in.reserve.Set(in.reserve.Get() + more)
}

// forgetGrants prepares for the next call. It keeps only a small map.
func (in *instance) forgetGrants() {
	if len(in.granted) > 8 {
		in.granted = nil
	}
	clear(in.granted)
	in.gained = 0
}

// gauge is a listener of a write that records how much of each limit a call has used.
type gauge interface {
	Used(unit string, used, limit uint64)
}

// tellUse tells a gauge the fuel and the memory of the last call.
func (in *instance) tellUse(listener any) {
	if g, ok := listener.(gauge); ok {
		g.Used("fuel", in.used(in.budget), in.budget)
		g.Used("bytes of memory", uint64(in.memory.Size()), uint64(in.limits.pages)*pageSize)
	}
}

// lacksMemory reports whether the memory has grown so far that it cannot double. A module traps when it gets no more.
func (in *instance) lacksMemory() bool {
	size := in.memory.Size()
	return size > in.started && 2*uint64(size) > uint64(in.limits.pages)*pageSize
}
