package revisions

import (
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/grove-coordination/grove/core/replica/disk"
)

// fanOut is the number of summaries that one of the next level combines.
const fanOut = 8

// The indexes get no further summary once their memory has reached this part of the capacity, or this number of bytes.
const (
	indexPerCapacity = 16
	maxIndexMemory   = 64 << 20
)

// index has the summaries of a history. One of level 0 covers a block. A reader crosses any number of blocks with fewer than
// 2*fanOut summaries of each level, and reads the blocks that have none. Archive.mu guards it.
type index struct {
	levels [][]*summary // each ascends, and its summaries do not overlap
	bytes  int64        // of the files
	memory int64        // the bytes that the summaries keep in memory
}

// firstFrom returns the place of the first summary of a level that does not begin before a position.
func firstFrom(level []*summary, at position) int {
	return sort.Search(len(level), func(i int) bool { return !level[i].after.before(at) })
}

// step returns the longest summary that begins at a position, and does not pass an end. Without one, it returns the position
// up to which the reader needs the blocks.
func (x *index) step(at, end position) (*summary, position) {
	stop := end
	for _, level := range slices.Backward(x.levels) {
		i := firstFrom(level, at)
		switch {
		case i == len(level) || end.before(level[i].last):
		case level[i].after == at:
			return level[i], level[i].last
		case level[i].after.before(stop):
			stop = level[i].after
		}
	}
	return nil, stop
}

// overlaps returns a function that reports whether a level has a summary with events between two positions. The positions
// must ascend from call to call.
func (x *index) overlaps(level int) func(after, last position) bool {
	var rest []*summary
	if level < len(x.levels) {
		rest = x.levels[level]
	}
	return func(after, last position) bool {
		for len(rest) > 0 && !after.before(rest[0].last) {
			rest = rest[1:]
		}
		return len(rest) > 0 && rest[0].after.before(last)
	}
}

// insert adds a summary that overlaps none of its level.
func (x *index) insert(level int, s *summary) {
	for level >= len(x.levels) {
		x.levels = append(x.levels, nil)
	}
	x.levels[level] = slices.Insert(x.levels[level], firstFrom(x.levels[level], s.after), s)
	x.memory += s.memory()
	if s.name != "" {
		x.bytes += s.size
	}
}

// remove takes out the summaries that pass a test, and returns them.
func (x *index) remove(test func(*summary) bool) (removed []*summary) {
	for i := range x.levels {
		x.levels[i] = slices.DeleteFunc(x.levels[i], func(s *summary) bool {
			if !test(s) {
				return false
			}
			removed = append(removed, s)
			x.memory -= s.memory()
			if s.name != "" {
				x.bytes -= s.size
			}
			return true
		})
	}
	return removed
}

// groups returns the series of fanOut adjacent summaries of a level that the next level lacks.
func (x *index) groups(level int) (groups [][]*summary) {
	var group []*summary
	merged := x.overlaps(level + 1)
	for _, s := range x.levels[level] {
		if merged(s.after, s.last) {
			continue
		}
		if len(group) > 0 && group[len(group)-1].last != s.after {
			group = nil
		}
		group = append(group, s)
		if len(group) == fanOut {
			groups, group = append(groups, group), nil
		}
	}
	return groups
}

// dropSummaries removes the summaries of a history that pass a test, and has the writer delete their files. It reports
// whether there were any. The caller holds mu.
func (k *Archive) dropSummaries(h *history, test func(*summary) bool) bool {
	removed := h.index.remove(test)
	for _, s := range removed {
		k.discardSummary(s)
	}
	return len(removed) > 0
}

// discardSummary has the writer delete the file of a summary that no index has. The caller holds mu.
func (k *Archive) discardSummary(s *summary) {
	if s.name != "" {
		k.trash = append(k.trash, s.name)
		k.folder.Wake()
	}
}

// dropIndex gives a history an empty index, which gets no summary that is being made. The caller holds mu.
func (k *Archive) dropIndex(h *history) {
	k.dropSummaries(h, func(*summary) bool { return true })
	h.index = new(index)
}

// noteUnreadable drops a summary that is damaged or missing, and returns errGap. The indexer makes it again. After any other
// error, such as a lack of file descriptors, it keeps the summary and returns that error.
func (k *Archive) noteUnreadable(h *history, s *summary, err error) error {
	if !errors.Is(err, disk.ErrDamaged) {
		return fmt.Errorf("earlier revisions: %w", err)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	dropped := k.dropSummaries(h, func(other *summary) bool { return other == s })
	if dropped { // else a compaction has deleted the file
		k.cfg.Logger.Warn("a file of the index of earlier revisions cannot be read: the server makes it again", "error", err)
		k.wakeIndexer()
	}
	return errGap
}

// indexBytes returns the size of the files of all indexes. The caller holds mu.
func (k *Archive) indexBytes() (bytes int64) {
	for _, h := range k.roots {
		bytes += h.index.bytes
	}
	return bytes
}

// indexMemory returns the bytes that all indexes keep in memory. The caller holds mu.
func (k *Archive) indexMemory() (bytes int64) {
	for _, h := range k.roots {
		bytes += h.index.memory
	}
	return bytes
}

// indexMemoryRoom returns the memory at which the indexes stop growing.
func (k *Archive) indexMemoryRoom() int64 {
	if k.cfg.Capacity <= 0 {
		return maxIndexMemory
	}
	return min(k.cfg.Capacity/indexPerCapacity, maxIndexMemory)
}

// limitIndexes sets the bytes that the indexes may take, and drops them if they take more. The caller holds mu.
func (k *Archive) limitIndexes(room int64) {
	k.indexRoom = room
	if k.indexBytes() <= max(room, 0) {
		return
	}
	for _, h := range k.roots {
		k.dropIndex(h)
	}
}
