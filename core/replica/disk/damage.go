package disk

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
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
