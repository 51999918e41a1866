package store

import (
	"io"

	"github.com/grove-coordination/grove/core/state/fsm"
)

// Snapshot is an image of the state that is written while the server applies later entries. It implements replica.Snapshot.
type Snapshot struct {
	*fsm.Image

	// Urgent lets the snapshot keep the lock longer when writes overtake it. That is for snapshots that shorten a restart,
	// and not for backups or digests.
	Urgent bool

	// BeforeCompaction is called at the end of an urgent snapshot, after which raft deletes old entries. Nil: not called.
	BeforeCompaction func()

	store *Store
}

// Capture returns an urgent snapshot of the whole state.
func (s *Store) Capture() (*Snapshot, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	image, err := s.machine.Capture()
	if err != nil {
		return nil, err
	}
	return &Snapshot{Image: image, Urgent: true, store: s}, nil
}

// CaptureForDigest returns a snapshot without the feed. The caller holds the write lock.
func (s *Store) CaptureForDigest() (*Snapshot, error) {
	image, err := s.machine.CaptureWithoutFeed()
	if err != nil {
		return nil, err
	}
	return &Snapshot{Image: image, store: s}, nil
}

// WriteTo writes the snapshot. It holds the read lock for one short part after the other.
func (s *Snapshot) WriteTo(w io.Writer) (int64, error) {
	if s.Urgent && s.BeforeCompaction != nil {
		defer s.BeforeCompaction()
	}
	before := s.store.Writes()
	p := &pacer{lock: s.store.mu.RLocker(), out: w, urgent: s.Urgent, behind: func() int64 { return s.store.Writes() - before }}
	return s.Encode(p, p)
}

// Release frees what the tree has kept for the snapshot.
func (s *Snapshot) Release() { s.store.Update(func(*fsm.Machine) { s.Image.Release() }) }
