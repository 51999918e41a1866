package replica

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/internal/entrysum"
)

// ErrCompacted is returned by Log.Entries when this node no longer has the entries that follow on the given one.
var ErrCompacted = errors.New("the log no longer has these entries")

// ErrReplaced is returned by Log.Entries when the entry of this index is another one: the log was replaced.
var ErrReplaced = errors.New("the log has other entries")

// Position is the place of an entry in the log.
type Position struct{ Index, Term uint64 }

// Capture captures the state of this node, and says which entry it has applied last. It must be released.
func (l *Log) Capture() (Snapshot, Position, error) { return l.fsm.capture() }

func (f *fsm) capture() (Snapshot, Position, error) {
	f.halt.mu.Lock()
	defer f.halt.mu.Unlock()
	if err := f.halt.err(); err != nil {
		return nil, Position{}, fmt.Errorf("this node applies nothing: %w", err)
	}
	if f.applied.Index == 0 {
		return nil, Position{}, errors.New("this node has applied no entry since it has loaded its data: try again")
	}
	s, err := f.machine.Snapshot()
	return s, f.applied, err
}

// Entries gives the applied entries behind one, until they have more than size bytes together. There are none when this
// node has nothing newer. The last one is never newer than what Capture captures.
func (l *Log) Entries(after Position, size int) (list []disk.Stored, err error) {
	last := min(l.fsm.lastApplied(), l.raft.AppliedIndex()) // the disk has what raft has applied
	first, err := l.store.FirstIndex()
	if err != nil || after.Index > last {
		return nil, err
	}
	if after.Index >= first {
		entry := new(raft.Log)
		if err := l.store.GetLog(after.Index, entry); err == nil && entry.Term != after.Term {
			return nil, fmt.Errorf("%w: entry %d has term %d and not %d", ErrReplaced, after.Index, entry.Term, after.Term)
		}
	}
	for next := after.Index + 1; next <= last && size > 0; next++ {
		entry := new(raft.Log)
		switch err := l.store.GetLog(next, entry); {
		case errors.Is(err, raft.ErrLogNotFound) && len(list) == 0:
			return nil, fmt.Errorf("entry %d: %w", next, ErrCompacted)
		case errors.Is(err, raft.ErrLogNotFound):
			return list, nil
		case err != nil:
			return nil, err
		}
		if err := entrysum.Check(entry); err != nil {
			return nil, err
		}
		list = append(list, disk.Stored{Index: entry.Index, Term: entry.Term, Kind: disk.Kind(entry.Type), At: entry.AppendedAt, Data: entry.Data})
		size -= len(entry.Data)
	}
	return list, nil
}

func (f *fsm) lastApplied() uint64 {
	f.halt.mu.Lock()
	defer f.halt.mu.Unlock()
	return f.applied.Index
}
