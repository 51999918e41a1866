package unread

import (
	"hash/maphash"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// shutOutBy returns a test for the entries whose reader a later entry in some blocks shuts out.
func (k *Keeper) shutOutBy(blocks backlog) (func(*Entry) bool, error) {
	var all []map[string]sdk.Position
	for _, b := range blocks {
		if b.shutOuts == 0 {
			continue
		}
		paths, err := k.shutOutPaths(b)
		if err != nil {
			return nil, err
		}
		all = append(all, paths)
	}
	return func(e *Entry) bool {
		return slices.ContainsFunc(all, func(paths map[string]sdk.Position) bool { return paths[e.Path].Zxid >= e.At.Zxid })
	}, nil
}

// shutOutPaths returns the field shutOut of a block, which it fills first if need be.
func (k *Keeper) shutOutPaths(b *block) (map[string]sdk.Position, error) {
	k.mu.Lock()
	paths := b.shutOut
	k.mu.Unlock()
	if paths != nil {
		return paths, nil
	}
	loaded, err := k.load(b)
	if err != nil {
		return nil, err
	}
	paths = map[string]sdk.Position{}
	for _, e := range loaded.entries {
		if e.ShutsOut {
			paths[e.Path] = e.At
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	b.shutOut = paths
	return paths, nil
}

// withoutNeedless removes from the next entries of a backlog the hidden entries that hide no earlier change. Otherwise the
// ACLs of another team would fill the backlog.
func (k *Keeper) withoutNeedless(blocks backlog, entries []Entry) (kept []Entry, err error) {
	if !slices.ContainsFunc(entries, func(e Entry) bool { return e.Hidden }) {
		return entries, nil
	}
	inBlocks := make([][]uint64, len(blocks))
	for i, b := range blocks {
		if inBlocks[i], err = k.shownPaths(b); err != nil {
			return nil, err
		}
	}
	shown := map[string]bool{}
	for _, e := range entries {
		hash := maphash.String(k.seed, e.Path)
		has := func(hashes []uint64) bool {
			_, found := slices.BinarySearch(hashes, hash)
			return found
		}
		if !e.Hidden || shown[e.Path] || slices.ContainsFunc(inBlocks, has) {
			shown[e.Path] = true
			kept = append(kept, e)
		}
	}
	return kept, nil
}

// shownPaths returns the field shown of a block, which it fills first if need be.
func (k *Keeper) shownPaths(b *block) ([]uint64, error) {
	k.mu.Lock()
	hashes := b.shown
	k.mu.Unlock()
	if hashes != nil {
		return hashes, nil
	}
	loaded, err := k.load(b)
	if err != nil {
		return nil, err
	}
	for _, e := range loaded.entries {
		if !e.Hidden {
			hashes = append(hashes, maphash.String(k.seed, e.Path))
		}
	}
	slices.Sort(hashes)
	hashes = append([]uint64{}, slices.Compact(hashes)...)
	k.mu.Lock()
	defer k.mu.Unlock()
	b.shown = hashes
	return hashes, nil
}
