package disk

import (
	"cmp"
	"iter"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// Remains holds the intact entries of a damaged log in memory, and those with which other members fill its gaps. Any
// goroutine may use it.
type Remains struct {
	base uint64   // the snapshot has the entries up to here
	end  position // of the log before the damage; the zero position if that is not known

	mu      sync.Mutex  // guards entries
	entries []*raft.Log // by ascending index, with their checksums
}

// readRemains reads the intact entries of a log.
func (c *checker) readRemains(found *survey, e *encryption) (*Remains, error) {
	r := &Remains{base: found.snapshot.last.index}
	if found.had == found.logEnd && found.had.index != unknownIndex {
		r.end = found.had
	}
	for _, info := range c.state.Segments {
		f, err := c.read(info)
		if err != nil {
			return nil, err
		}
		for entry := range f.entries() {
			if e.decrypt(entry) == nil {
				r.entries = append(r.entries, detached(entry))
			}
		}
	}
	return r, nil
}

// detached returns an entry that no longer shares the data of its file.
func detached(e *raft.Log) *raft.Log {
	e.Data, e.Extensions = slices.Clone(e.Data), slices.Clone(e.Extensions)
	return e
}

// From returns the entries from an index on.
func (r *Remains) From(index uint64) iter.Seq[*raft.Log] {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Values(slices.Clone(r.entries[r.find(index):]))
}

// find returns the place of an index in entries. The caller holds mu.
func (r *Remains) find(index uint64) int {
	at, _ := slices.BinarySearchFunc(r.entries, index, func(e *raft.Log, index uint64) int { return cmp.Compare(e.Index, index) })
	return at
}

// Gaps returns the first and the last index of each run of entries that the node needs and lacks. whole is true if it lacks
// none. Neither is known unless the end of the log is.
func (r *Remains) Gaps() (gaps [][2]uint64, whole bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.end.index == 0 {
		return nil, false
	}
	next := r.base + 1
	for _, e := range r.entries[r.find(next):] {
		if e.Index > next {
			gaps = append(gaps, [2]uint64{next, e.Index - 1})
		}
		next = e.Index + 1
	}
	if next <= r.end.index {
		gaps = append(gaps, [2]uint64{next, r.end.index})
	}
	return gaps, len(gaps) == 0
}

// Fill takes the missing entries among some of another member's log, which are in ascending order.
//
// That log can differ from this one. But two logs that each have an entry of a term are both copies of the log of that
// term's leader, up to the earlier of the two entries. So Fill takes an entry only if both logs have one of the same term
// at or behind its index.
func (r *Remains) Fill(other []*raft.Log) {
	r.mu.Lock()
	defer r.mu.Unlock()
	lastOfTerm := map[uint64]uint64{r.end.term: r.end.index}
	for _, e := range r.entries {
		lastOfTerm[e.Term] = max(lastOfTerm[e.Term], e.Index)
	}
	var equalUpTo uint64
	for _, e := range other {
		equalUpTo = max(equalUpTo, min(e.Index, lastOfTerm[e.Term]))
	}
	for _, e := range other {
		if e.Index > r.base && e.Index <= equalUpTo {
			r.entries = append(r.entries, e)
		}
	}
	slices.SortStableFunc(r.entries, func(a, b *raft.Log) int { return cmp.Compare(a.Index, b.Index) })
	r.entries = slices.CompactFunc(r.entries, func(a, b *raft.Log) bool { return a.Index == b.Index })
}

// isWhole reports whether the gaps are filled. The receiver may be nil.
func (r *Remains) isWhole() bool {
	if r == nil {
		return false
	}
	_, whole := r.Gaps()
	return whole
}

// needed returns the entries behind the snapshot, as checker.decrypted does.
func (r *Remains) needed() iter.Seq2[*raft.Log, error] {
	return func(yield func(*raft.Log, error) bool) {
		for e := range r.From(r.base + 1) {
			if !yield(new(*e), nil) {
				return
			}
		}
	}
}
