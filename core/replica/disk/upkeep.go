package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/segment"
)

// Upkeep finds and removes damage while a store is open. Any goroutine may call it, until the store is closed.
type Upkeep struct{ store *Store }

// Upkeep returns the upkeep of the store.
func (s *Store) Upkeep() Upkeep { return Upkeep{s} }

// Integrity returns what has been found.
func (u Upkeep) Integrity() Integrity {
	report := u.store.findings.report()
	if _, _, lost := u.store.LostEntries(); lost {
		report.Unrepaired = append(report.Unrepaired, "this node has lost entries of its log to damage, and has not copied all of them yet")
	}
	return report
}

// Found returns a channel that gets a value when a read has found damage that Repair has to remove.
func (u Upkeep) Found() <-chan struct{} { return u.store.findings.changed }

// Repair deletes the damaged snapshots and entries that the newest snapshot replaces, and reports whether no damage is
// left. Raft still needs the entries after applied.
func (u Upkeep) Repair(applied uint64) (done bool, err error) {
	s := u.store
	list, err := s.snapshots.intact()
	if err != nil || len(list) == 0 {
		return len(s.findings.unrepaired()) == 0, err
	}
	for name, f := range s.findings.unrepaired() {
		switch {
		case f.index > list[0].last.index, name == theLog && f.index > applied:
			continue
		case name == theLog:
			err = s.DeleteRange(1, f.index)
		default:
			err = s.snapshots.remove(name)
		}
		if err != nil {
			return false, err
		}
		s.findings.resolve(name, f)
	}
	return len(s.findings.unrepaired()) == 0, nil
}

// GiveUp makes the store fail as after a failed write, because raft cannot do without a damaged entry.
func (u Upkeep) GiveUp(damage error) { _ = u.store.failure.note("read the log", damage) }

// Scrub reads all files from the disk. It repairs the small ones, and leaves other damage to Repair. It calls pause after
// each read with about the number of bytes, and ends if that returns an error.
func (u Upkeep) Scrub(pause func(bytes int) error) error {
	s := u.store
	if err := s.Err(); err != nil {
		return err
	}
	if err := errors.Join(u.scrubSmallFiles(), u.scrubSnapshots(pause), u.scrubLog(pause)); err != nil {
		return err
	}
	s.findings.noteScrub()
	return nil
}

func (u Upkeep) scrubSmallFiles() error {
	s := u.store
	damage, err := s.end.scrub()
	if err == nil {
		s.findings.repaired(damage)
	}
	if s.metaFiles != nil {
		err = errors.Join(err, s.metaFiles.scrub())
	}
	return errors.Join(err, s.labels.scrub())
}

func (u Upkeep) scrubSnapshots(pause func(bytes int) error) error {
	snapshots := u.store.snapshots
	list, err := snapshots.intact()
	for _, l := range list {
		err := snapshots.noted(l.id, snapshots.check(l.id, pause))
		if err != nil && !errors.Is(err, ErrDamaged) && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("snapshot %s: %w", l.id, err)
		}
	}
	return err
}

// readCost is what a scrub counts for the read of an entry, beside its data.
const readCost = 4 << 10

func (u Upkeep) scrubLog(pause func(bytes int) error) error {
	s := u.store
	first, err := s.FirstIndex()
	last, lastErr := s.LastIndex()
	if err = errors.Join(err, lastErr); err != nil || last == 0 {
		return err
	}
	for _, info := range s.meta.files() {
		if file, err := os.Open(filepath.Join(logDir(s.cfg.Dir), segment.FileName(info))); err == nil {
			dropCached(file)
			_ = file.Close() // nothing was written
		}
	}
	for index := first; index <= last; index++ {
		var entry raft.Log
		if err := s.readEntry(index, &entry); err != nil && !errors.Is(err, ErrDamaged) && !errors.Is(err, raft.ErrLogNotFound) {
			return err
		}
		if err := pause(len(entry.Data) + readCost); err != nil {
			return err
		}
	}
	return nil
}
