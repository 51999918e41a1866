package disk

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// damageError names a damaged file and the place in it. It is ErrDamaged.
type damageError string

// Error implements error.
func (e damageError) Error() string { return string(e) }

// Is reports whether the target is ErrDamaged.
func (damageError) Is(target error) bool { return target == ErrDamaged }

func damagef(format string, args ...any) error { return damageError(fmt.Sprintf(format, args...)) }

// refusal returns the error of a node that cannot start because of damage.
func refusal(cause error) error { return fmt.Errorf("%w: %w. %s", ErrDamaged, cause, RecoveryAdvice) }

// isLost reports whether the error of a read means that the data is gone. A lack of rights or descriptors does not.
func isLost(err error) bool { return errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.EIO) }

// Integrity says which damage a node has found in its data folder since it started.
type Integrity struct {
	Found      uint64    // how often it has found damage
	Last       string    // the damage that it found last; "" for none
	Unrepaired []string  // the damage that is still there
	Scrubbed   time.Time // when it last finished reading all its files; the start counts
}

// finding is damage that a newer snapshot repairs.
type finding struct {
	cause error
	index uint64 // the snapshot must reach this entry; 0 for a missing file of the log, which must become obsolete
}

// theLog names the log among the findings. The other names are those of snapshots, and of missing files of the log.
const theLog = ""

// findings collects and logs the damage in a data folder.
type findings struct {
	logger  *slog.Logger
	changed chan struct{} // of capacity one: open has grown

	mu       sync.Mutex // guards all below
	open     map[string]finding
	count    uint64
	last     error
	scrubbed time.Time
}

func newFindings(logger *slog.Logger) *findings {
	return &findings{logger: logger, changed: make(chan struct{}, 1), open: make(map[string]finding), scrubbed: time.Now()}
}

// add notes damage in the log or in a snapshot. Of several damaged entries the last one counts.
func (f *findings) add(name string, cause error, index uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	before, known := f.open[name]
	if !known {
		f.count, f.last = f.count+1, cause
		f.logger.Error("the data folder is damaged: this node repairs it from its memory", "error", cause)
	}
	if known && index <= before.index {
		return
	}
	f.open[name] = finding{cmp.Or(before.cause, cause), index}
	select {
	case f.changed <- struct{}{}:
	default:
	}
}

// resolve ends a finding, unless later entries were found to be damaged meanwhile.
func (f *findings) resolve(name string, repaired finding) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.open[name] == repaired {
		delete(f.open, name)
		f.logger.Info("the damage in the data folder is repaired, and nothing is lost", "was", repaired.cause)
	}
}

// repaired notes damage that was repaired as soon as it was found. It ignores nil.
func (f *findings) repaired(cause error) {
	if cause != nil {
		f.note(cause)
		f.logger.Warn("the data folder was damaged: this node has repaired it, and nothing is lost", "error", cause)
	}
}

func (f *findings) note(cause error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.count, f.last = f.count+1, cause
}

func (f *findings) unrepaired() map[string]finding {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.open)
}

func (f *findings) noteScrub() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.scrubbed = time.Now()
}

func (f *findings) report() Integrity {
	f.mu.Lock()
	defer f.mu.Unlock()
	report := Integrity{Found: f.count, Scrubbed: f.scrubbed}
	if f.last != nil {
		report.Last = f.last.Error()
	}
	for _, name := range slices.Sorted(maps.Keys(f.open)) {
		report.Unrepaired = append(report.Unrepaired, f.open[name].cause.Error())
	}
	return report
}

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
		case f.index == 0:
			if err = s.DeleteRange(1, min(list[0].last.index, applied)); err == nil && u.isListed(name) {
				continue
			}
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

// isListed reports whether a file is part of the log.
func (u Upkeep) isListed(name string) bool {
	return slices.ContainsFunc(u.store.meta.files(), func(info types.SegmentInfo) bool { return segment.FileName(info) == name })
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
	return errors.Join(err, s.labels.rewrite())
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

// lookUp checks that a file with entries is in the folder and has its size, because raft-wal would go on using a deleted
// one. It makes the next reads come from the disk.
func (u Upkeep) lookUp(info types.SegmentInfo) {
	s, name := u.store, segment.FileName(info)
	file, err := s.deletes.OpenReader(logDir(s.cfg.Dir), name)
	if err == nil {
		if real, ok := file.(*os.File); ok {
			dropCached(real)
		}
		if info.SealTime.IsZero() {
			_, err = file.ReadAt(make([]byte, 1), int64(info.SizeLimit)-1)
		}
		_ = file.Close() // nothing was written
	}
	if (isLost(err) || errors.Is(err, io.EOF)) && u.isListed(name) {
		s.findings.add(name, damagef("%s is missing or cut short", filepath.Join(logDir(s.cfg.Dir), name)), 0)
	}
}

func (u Upkeep) scrubLog(pause func(bytes int) error) error {
	s := u.store
	first, err := s.FirstIndex()
	last, lastErr := s.LastIndex()
	if err = errors.Join(err, lastErr); err != nil || last == 0 {
		return err
	}
	for _, info := range s.meta.files() {
		if info.BaseIndex <= last {
			u.lookUp(info)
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
