package revisions

import (
	"slices"
	"strings"
	"unsafe"

	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/sdk"
)

// With these numbers, a filter wrongly reports one of 300 probes.
const (
	bitsPerItem = 12
	bitsPerHash = 8
)

// hashOf spreads the checksum of a text over 64 bits. It never returns 0.
func hashOf(text string) uint64 {
	sum := blockfiles.Checksum(unsafe.Slice(unsafe.StringData(text), len(text)))
	return (uint64(sum) + 1) * 0x9e3779b97f4a7c15
}

// filter is a Bloom filter of the keys in a block, and of their prefixes that end with a slash. It lets a reader skip the
// block. It is only in memory, and nil until the block has been written or read.
type filter []uint64

func newFilter(p *page) filter {
	var hashes []uint64
	last := ""
	for e := range p.events(position{}) {
		key := e.after.Key
		hashes = append(hashes, hashOf(key))
		for prefix := folderOf(key); !strings.HasPrefix(last, prefix); prefix = folderOf(prefix[:len(prefix)-1]) {
			hashes = append(hashes, hashOf(prefix))
		}
		last = key
	}
	slices.Sort(hashes)
	hashes = slices.Compact(hashes)
	f := make(filter, len(hashes)*bitsPerItem/64+1)
	for _, hash := range hashes {
		for i := range uint32(bitsPerHash) {
			word, bit := f.place(hash, i)
			*word |= bit
		}
	}
	return f
}

// folderOf returns a key up to its last slash, or "".
func folderOf(key string) string { return key[:strings.LastIndexByte(key, '/')+1] }

func (f filter) place(hash uint64, i uint32) (word *uint64, bit uint64) {
	n := uint64(uint32(hash)+i*uint32(hash>>32)) * uint64(len(f)*64) >> 32
	return &f[n/64], 1 << (n % 64)
}

// probeOf returns a hash that the filter of every block with a key of a span has, or 0 if there is none.
func probeOf(span sdk.KeySpan) uint64 {
	if span.Single() {
		return hashOf(span.Start)
	}
	if folder := folderOf(span.Prefix()); folder != "" {
		return hashOf(folder)
	}
	return 0
}

// excludes reports whether the block has no key for a probe.
func (f filter) excludes(probe uint64) bool {
	for i := uint32(0); f != nil && probe != 0 && i < bitsPerHash; i++ {
		if word, bit := f.place(probe, i); *word&bit == 0 {
			return true
		}
	}
	return false
}
