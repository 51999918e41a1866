package revisions

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"sort"
	"weak"

	"github.com/grove-coordination/grove/sdk"
)

// block is a run of events. Archive.mu guards it.
type block struct {
	header
	page   *page              // until the block is full and written
	shared weak.Pointer[page] // afterwards, until a garbage collection finds it unused
	filter filter
	parts  []spacePart // nil until the indexer has counted them

	open   bool  // Apply appends to it
	dirty  bool  // its file lacks events
	excess bool  // it continues a huge transaction, and does not count toward maxBacklog
	gone   bool  // no history has it
	size   int64 // of its file; 0 without one
}

// history holds the earlier revisions of one root. Archive.mu guards it.
type history struct {
	id, czxid int64
	space     string // that has the root, or ""
	mzxid     int64  // of the root's data, from which retained was read
	retained  int64  // the Compacted of that data; it counts when the root has reached it

	blocks    []*block // both their starts and their ends ascend
	index     *index
	indexed   bool     // a reader has needed the index, so the indexer keeps it complete
	revision  int64    // the newest
	begin     position // the blocks have no gap from here on
	compacted int64    // the oldest revision that clients want
	base      int64    // the events up to this revision are gone, and the archive does not fetch them
	bytes     int64    // of the files, and of the events that were in memory when it was last measured
	room      int      // the bytes that a new block reserves
	failures  int      // the rounds in a row in which no member has sent what is missing
	gone      bool     // the archive has replaced or dropped it

	proven []Undeleted // by CheckUndeleted, oldest first
}

// idOf returns what names a root in the files. One transaction can create several roots.
func idOf(path string, czxid int64) int64 {
	sum := sha256.Sum256(binary.BigEndian.AppendUint64([]byte(path), uint64(czxid)))
	return int64(binary.BigEndian.Uint64(sum[:]))
}

// wanted returns the position from which the history should have all events. A watcher can start at the compacted revision.
func (h *history) wanted() position { return position{max(h.compacted-1, h.base), 0} }

// serves reports whether a reader can need the events from a position on, and finds them.
func (h *history) serves(at position) bool {
	return !h.gone && !at.before(h.wanted()) && !at.before(h.begin)
}

// incomplete reports whether events are missing that another member may have.
func (h *history) incomplete() bool { return h.wanted().before(h.begin) }

// floors returns the oldest revision that can be read, and the oldest whose events can. While the archive fetches missing
// events they count as present, and their readers wait.
func (h *history) floors() (floor, first int64) {
	start := h.base
	if h.failures >= patience && h.incomplete() {
		start = h.begin.roundUp()
	}
	if start == 1 { // revision 1 has no events
		return max(h.compacted, 1), max(h.compacted, 1)
	}
	return max(h.compacted, start), max(h.compacted, start+1)
}

// search returns the index of the first block that ends after a position.
func (h *history) search(at position) int {
	return sort.Search(len(h.blocks), func(i int) bool { return at.before(h.blocks[i].last) })
}

// arrange sorts the blocks and finds where they begin. It removes and returns those that no reader needs.
func (h *history) arrange() (useless []*block) {
	slices.SortStableFunc(h.blocks, func(a, b *block) int {
		if a.after == b.after {
			return b.last.compare(a.last)
		}
		return a.after.compare(b.after)
	})
	reached := h.wanted()
	h.blocks = slices.DeleteFunc(h.blocks, func(b *block) bool {
		if b.gone || !reached.before(b.last) {
			useless = append(useless, b)
			return true
		}
		reached = b.last
		return false
	})
	h.begin = position{h.revision, 0}
	for _, b := range slices.Backward(h.blocks) {
		if b.last.before(h.begin) {
			break
		}
		h.begin = b.after
	}
	h.measure()
	return useless
}

// hugeTransaction is the number of blocks beyond which the rest of a transaction does not count toward maxBacklog. So the
// delete of a large prefix does not push itself out.
const hugeTransaction = 16

// add appends the events of a revision, and reports whether it has filled a block.
func (h *history) add(revision, zxid int64, events []sdk.KeyEvent, blockSize int) (filled bool) {
	return h.addPart(position{revision - 1, 0}, zxid, events, true, blockSize)
}

// addPart works like add for those events of a revision that begin at a position, and may be its last ones.
func (h *history) addPart(at position, zxid int64, events []sdk.KeyEvent, last bool, blockSize int) (filled bool) {
	size := 0
	for done := false; !done; {
		b := h.openBlock(at, zxid)
		b.excess = size > hugeTransaction*blockSize
		size -= len(b.page.content)
		for ; len(events) > 0 && len(b.page.content) < blockSize; at.part++ {
			b.page.add(at, &events[0], len(events[0].Key.Data) > blockSize/deferredPerBlock)
			events = events[1:]
		}
		done = len(events) == 0
		if done && last {
			at = position{at.revision + 1, 0}
		}
		size += len(b.page.content)
		b.last, b.lastZxid, b.dirty, b.open = at, zxid, true, len(b.page.content) < blockSize
		if !b.open {
			filled, h.room = true, blockSize*17/16 // a busy root will fill the next block too
		}
	}
	h.revision, h.bytes = at.revision, h.bytes+int64(size)
	return filled
}

// openBlock returns the block for the event at a position.
func (h *history) openBlock(at position, zxid int64) *block {
	if len(h.blocks) > 0 {
		last := h.blocks[len(h.blocks)-1]
		if last.open && last.last == at {
			return last
		}
		last.open = false
	}
	b := &block{header: header{root: h.id, after: at, firstZxid: zxid}, page: &page{content: make([]byte, 0, h.room)}}
	h.blocks = append(h.blocks, b)
	return b
}

// backlog returns the newest blocks that wait for the writer, and their size. A block counts for a quarter of maxBacklog at
// most, so that a large value and the one that it replaces do not push themselves out.
func (h *history) backlog(blockSize int) (blocks []*block, size int) {
	first := len(h.blocks)
	for ; first > 0 && h.blocks[first-1].dirty; first-- {
		if b := h.blocks[first-1]; !b.excess {
			size += min(len(b.page.content), maxBacklog/4*blockSize)
		}
	}
	return h.blocks[first:], size
}

// measure updates the bytes.
func (h *history) measure() {
	h.bytes = 0
	for _, b := range h.blocks {
		if b.dirty {
			h.bytes += int64(len(b.page.content))
		} else {
			h.bytes += b.size
		}
	}
}
