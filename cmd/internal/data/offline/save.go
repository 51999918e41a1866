package offline

import (
	"errors"
	"fmt"
	"iter"
	"strings"

	"github.com/grove-coordination/grove/core/replica/disk"
)

// Saved is what a new file holds.
type Saved struct {
	Head
	Entries int    `json:"entries"` // of the log behind the state
	Last    uint64 `json:"last"`    // entry in the file: of the log, or of the state when the log has nothing behind it
	Bytes   int64  `json:"bytes"`   // of the file

	Warnings []string `json:"warnings,omitempty"` // about damage in a data folder that the backup does not need
}

// tallied counts the entries that are read of a point.
type tallied struct {
	point
	count int
	last  uint64
}

func (t *tallied) entries() iter.Seq2[disk.Stored, error] {
	return func(yield func(disk.Stored, error) bool) {
		for s, err := range t.point.entries() {
			if err == nil {
				t.count, t.last = t.count+1, s.Index
			}
			if !yield(s, err) {
				return
			}
		}
	}
}

// SaveFolder writes a backup with the newest snapshot of a data folder and the log after it. In a cluster, the last entries
// may never have been acknowledged.
func (t Target) SaveFolder(dir string) (Saved, error) { return t.saveFolder(dir, false) }

// SalvageFolder is SaveFolder for a folder that may have lost data. The backup ends before the damage, and has a warning
// then.
func (t Target) SalvageFolder(dir string) (Saved, error) { return t.saveFolder(dir, true) }

// salvaged is a folder whose entries end before the damage.
type salvaged struct {
	*folder
	damage error // nil: there was none
}

func (s *salvaged) entries() iter.Seq2[disk.Stored, error] {
	return func(yield func(disk.Stored, error) bool) {
		empty := s.id == ""
		for entry, err := range s.folder.entries() {
			if errors.Is(err, disk.ErrDamaged) && !empty {
				s.damage = err
				return
			}
			if empty = false; !yield(entry, err) {
				return
			}
		}
	}
}

// warning says which writes a copy lacks, given its last entry.
func (s *salvaged) warning(subject string, last uint64) string {
	return fmt.Sprintf("%s lacks all writes after log entry %d: %s", subject, last, DamageCause(s.damage))
}

// DamageCause returns the text of an error without the advice for a server that cannot start.
func DamageCause(err error) string { return strings.TrimSuffix(err.Error(), ". "+disk.RecoveryAdvice) }

func (t Target) saveFolder(dir string, salvage bool) (saved Saved, err error) {
	if err := t.check(); err != nil {
		return saved, err
	}
	p, err := openFolder(dir, t.Keys)
	if err != nil {
		return saved, err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	from, part := point(p), &salvaged{folder: p}
	if salvage {
		from = part
	}
	if saved, err = t.save(from); err != nil {
		return saved, fmt.Errorf("save %s: %w", dir, err)
	}
	if part.damage != nil {
		saved.Warnings = []string{part.warning("the backup", saved.Last)}
	} else if spare := p.whole(); spare != nil {
		saved.Warnings = []string{spare.Error()}
	}
	return saved, nil
}
