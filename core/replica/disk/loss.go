package disk

import (
	"cmp"
	"io"
	"iter"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// Loss is the error of Open when damage has taken entries that the node may have acknowledged. It is ErrDamaged. Open has
// changed nothing then. If another member has the entries, the caller opens the store again with Config.Accept.
type Loss struct {
	Cause   error // names the file and the place
	Cluster cluster.ID
	Members []cluster.Member // the newest list that can be read; nil: none can
	Remains *Remains         // if the caller fills their gaps, the store keeps the whole log

	// Term and Index are those of the last entry that the node had. If that is not known, Term is the newest that the node has
	// seen, and Index is math.MaxUint64.
	Term, Index uint64
}

// Error implements error.
func (l *Loss) Error() string { return refusal(l.Cause).Error() }

// Unwrap returns the cause.
func (l *Loss) Unwrap() error { return l.Cause }

// lostEntries remembers, also across restarts, up to where the node had entries that it has lost. A leader may have counted
// them for a majority. So the node votes as if it still had them, until its log is again at least as up to date.
type lostEntries struct {
	meta types.MetaStore
	end  atomic.Pointer[position] // nil: the node has all that it had
}

func (l *lostEntries) load(meta types.MetaStore) error {
	value, err := meta.GetStable(keyLost)
	if l.meta = meta; len(value) > 0 {
		l.end.Store(new(decodePosition(value)))
	}
	return err
}

// raise notes a loss.
func (l *lostEntries) raise(end position) error {
	if before := l.end.Load(); before != nil {
		end = later(end, *before)
	}
	l.end.Store(&end)
	return l.meta.SetStable(keyLost, end.encode())
}

// regain is called when the node has the entries up to a position on its disk. It reports whether that ends a loss.
func (l *lostEntries) regain(has position) (ended bool, err error) {
	end := l.end.Load()
	if end == nil || has.before(*end) {
		return false, nil
	}
	if err := l.meta.SetStable(keyLost, nil); err != nil {
		return false, err
	}
	return l.end.CompareAndSwap(end, nil), nil
}

// LostEntries returns the last entry that the node had before it lost entries; lost is false when it lacks none any more.
// The node must not campaign, and must not vote for a candidate whose log ends earlier.
func (s *Store) LostEntries() (term, index uint64, lost bool) {
	if end := s.lost.end.Load(); end != nil {
		return end.term, end.index, true
	}
	return 0, 0, false
}

// Installed is called when raft continues from a snapshot that [Store.Snapshots] has opened. That can make up for lost
// entries. A snapshot that is only stored cannot, because raft would vote by its log.
func (s *Store) Installed(snapshot io.Reader) {
	if file := openedFile(snapshot); file != nil {
		_ = s.noteDurable(file.last) // the store has noted its failure
	}
}

// noteDurable is called when raft has the entries up to a position on the disk.
func (s *Store) noteDurable(has position) error {
	ended, err := s.lost.regain(has)
	if ended {
		s.findings.logger.Info("the damage in the data folder is repaired: this node has copied the entries that it had lost")
	}
	return err
}

// End returns the last entry that the node has on its disk, in the log or in a snapshot; 0 if it cannot read that.
func (s *Store) End() (term, index uint64) {
	var end position
	if list, _ := s.snapshots.intact(); len(list) > 0 {
		end = list[0].last
	}
	var entry raft.Log
	if last, _ := s.LastIndex(); last > 0 {
		if s.GetLog(last, &entry) != nil {
			return 0, 0
		}
		end = later(end, position{entry.Term, entry.Index})
	}
	return end.term, end.index
}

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
