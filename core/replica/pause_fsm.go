package replica

import (
	"cmp"
	"errors"

	"github.com/hashicorp/raft"
)

// unapplied says where the state of a node stands that has halted for lack of memory. halt.mu guards it.
type unapplied struct {
	overfull func() bool // Pause.Overfull; nil in tests
	next     uint64      // index of the first entry that the node has left out; 0: none
	snapshot bool        // the state lacks the newest snapshot too
}

// stopApplying halts the node for lack of memory, unless it has halted already.
func (f *fsm) stopApplying() {
	f.halt.mu.Lock()
	defer f.halt.mu.Unlock()
	if f.halt.err() == nil {
		f.halt.set(ErrNoMemory)
	}
}

// checkMemory halts the node before an entry if its state is too large already, and notes where the node has to continue.
// halt.mu is held, and the machine has got all earlier entries.
func (f *fsm) checkMemory(index uint64) {
	if f.halt.err() == nil && f.unapplied.overfull != nil && f.unapplied.overfull() {
		f.halt.set(ErrNoMemory)
	}
	if f.unapplied.next == 0 && errors.Is(f.halt.err(), ErrNoMemory) {
		f.unapplied.next = index
	}
}

// continueFromDisk applies what the node has stored and not applied. It is for a node that gets no snapshot of a leader.
func (f *fsm) continueFromDisk(snapshots raft.SnapshotStore, read func(index uint64, entry *raft.Log) error) error {
	f.halt.mu.Lock()
	if f.unapplied.snapshot {
		f.halt.mu.Unlock()
		list, err := snapshots.List()
		if err != nil || len(list) == 0 {
			return errors.Join(errors.New("there is no snapshot"), err)
		}
		return f.reload(snapshots, list[0].Index, read)
	}
	defer f.halt.mu.Unlock()
	if err := f.halt.err(); !errors.Is(err, ErrNoMemory) || f.unapplied.overfull() {
		return err
	}
	next := cmp.Or(f.unapplied.next, f.halt.last+1)
	f.unapplied.next = 0
	f.halt.set(nil)
	return f.replay(next, read)
}
