package disk

import (
	"testing"

	"github.com/hashicorp/raft"
)

// The cache holds the entries that were added last, as many as its limit allows, and no others.
func TestCacheHoldsTheNewestEntries(t *testing.T) {
	var c cache
	check := func(after string, index uint64, want bool) {
		t.Helper()
		var e raft.Log
		if got := c.get(index, &e) && e.Index == index; got != want {
			t.Errorf("%s: the cache has entry %d: %v, want %v", after, index, got, want)
		}
	}
	c.add(entries(3, 6))
	for index, want := range map[uint64]bool{2: false, 3: true, 6: true, 7: false} {
		check("entries 3 to 6", index, want)
	}
	c.add([]*raft.Log{{Index: 7, Data: make([]byte, cacheBytes-2*entryOverhead)}})
	check("a large entry", 5, false)
	check("a large entry", 7, true)
	c.add([]*raft.Log{{Index: 8, Data: make([]byte, 2*cacheBytes)}})
	check("an entry larger than the cache", 7, false)
	check("an entry larger than the cache", 8, true)
	c.add(entries(9, 8+afterLarge))
	check("a few small entries", 8, true)
	c.add(entries(9+afterLarge, 9+afterLarge))
	check("many small entries", 8, false)
	check("many small entries", 9, true)
	c.add(entries(200, 201))
	for index, want := range map[uint64]bool{9: false, 200: true, 201: true} {
		check("entries behind a gap", index, want)
	}
	c.clear()
	check("clear", 201, false)
	if c.bytes != 0 {
		t.Errorf("the empty cache counts %d bytes", c.bytes)
	}
}

// Raft deletes the end of a follower's log, which is also in the cache. The entries cannot be read any more.
func TestDeletedEntriesAreNotInTheCache(t *testing.T) {
	s := mustOpen(t, Config{Dir: t.TempDir()})
	mustStore(t, s, 1, 5)
	if err := s.DeleteRange(4, 5); err != nil {
		t.Fatal(err)
	}
	var e raft.Log
	if err := s.GetLog(4, &e); err == nil {
		t.Errorf("entry 4 is deleted, and GetLog gives %+v", e)
	}
	checkEntries(t, s, 1, 3)
}

func TestCacheCountsTheSpareRoomOfEntries(t *testing.T) {
	var c cache
	for index := range uint64(cacheBytes>>10 + 1) {
		c.add([]*raft.Log{{Index: index + 1, Data: make([]byte, 100, 1<<10)}})
	}
	if held := len(c.entries) << 10; held > cacheBytes {
		t.Errorf("the cache holds %d bytes", held)
	}
}
