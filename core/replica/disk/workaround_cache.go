package disk

import (
	"sync"

	"github.com/hashicorp/raft"
)

// Workaround: raft reads every entry again right after it was written: the leader once for each follower, a follower to
// apply it. raft.LogCache would keep a number of entries in memory, but has no limit in bytes, and one entry of Grove can
// hold 80 MiB.
//
// Without it every entry is read from the file again. No issue of hashicorp/raft is known. Delete this file when
// raft.LogCache can be limited in bytes.

// cache holds the newest entries of the log in memory.
type cache struct {
	mu      sync.RWMutex // guards the two below
	entries []*raft.Log  // consecutive
	bytes   int
}

const (
	cacheBytes    = 4 << 20
	afterLarge    = 64  // the entries that may follow one above cacheBytes before that is dropped
	entryOverhead = 128 // memory of an entry without its data, about
)

// memoryOf returns about the bytes that an entry keeps. A leader's batch has spare room, which counts. A far larger capacity
// is that of a buffer which several entries share.
func memoryOf(e *raft.Log) int { return min(cap(e.Data), 2*len(e.Data)+4<<10) + entryOverhead }

// add takes entries that the log has stored. Nothing changes them afterwards.
func (c *cache) add(entries []*raft.Log) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := len(c.entries); n > 0 && c.entries[n-1].Index+1 != entries[0].Index {
		c.entries, c.bytes = nil, 0
	}
	for _, e := range entries {
		c.bytes += memoryOf(e)
	}
	c.entries = append(c.entries, entries...)
	c.trim()
}

// trim drops the oldest entries above the limit. The newest stays, whatever its size: a leader reads it for every message to
// a follower, also for the hundred each second that have no entries. Such a large entry also stays while a few small ones
// follow, because raft still has to send and apply it, and raft-wal would copy it without interruption. The caller holds mu.
func (c *cache) trim() {
	if first := memoryOf(c.entries[0]); first > cacheBytes && c.bytes-first <= cacheBytes && len(c.entries) <= 1+afterLarge {
		return
	}
	dropped := 0
	for ; c.bytes > cacheBytes && dropped < len(c.entries)-1; dropped++ {
		c.bytes -= memoryOf(c.entries[dropped])
	}
	if dropped > 0 {
		clear(c.entries[:dropped])
		c.entries = c.entries[dropped:]
	}
}

// get copies an entry, which shares its data with the cache, if the cache holds it.
func (c *cache) get(index uint64, entry *raft.Log) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if len(c.entries) == 0 || index < c.entries[0].Index {
		return false
	}
	i := index - c.entries[0].Index
	if i >= uint64(len(c.entries)) {
		return false
	}
	*entry = *c.entries[i]
	return true
}

// clear drops all entries.
func (c *cache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries, c.bytes = nil, 0
}
