package disk

import (
	"io"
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
