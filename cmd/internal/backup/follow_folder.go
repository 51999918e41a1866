package backup

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/offline"
)

// resume continues the newest changes in the folder. If they or their base are damaged, a new base follows.
func (f *follower) resume() error {
	bases, changes, err := offline.Series(f.Dir)
	if err != nil {
		return err
	}
	f.number = slices.Max(slices.Concat(bases, changes, []int{0}))
	if len(changes) == 0 {
		return nil
	}
	newest := slices.Max(changes)
	f.changes, err = offline.ContinueChanges(offline.ChangesName(f.Dir, newest))
	if offline.IsDamage(err) {
		f.Note("%v: a new base follows", err)
		return nil
	}
	if err != nil {
		return err
	}
	if f.number > newest { // the newest base has no changes
		base, err := offline.CheckFile(offline.BaseName(f.Dir, f.number))
		if err == nil && (f.number > newest+1 || base.Index <= f.changes.Index || base.Cluster != f.changes.Cluster) {
			f.Note("%s is missing: a new base follows", offline.ChangesName(f.Dir, f.number))
			return f.closeChanges()
		}
		if err := os.Remove(offline.BaseName(f.Dir, f.number)); err != nil { // the changes had not come as far
			return err
		}
		f.number = newest
	}
	_, err = offline.CheckFile(offline.BaseName(f.Dir, newest))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		f.Note("%v: a new base follows", err)
	}
	f.based, f.rooted = err == nil, err == nil
	return nil
}

// prune deletes the bases that are not needed any more, and the changes behind them.
func (f *follower) prune() error {
	bases, changes, err := offline.Series(f.Dir)
	if err != nil {
		return err
	}
	if len(bases) == 0 {
		return fmt.Errorf("the bases in %s were deleted", f.Dir)
	}
	first := max(len(bases)-max(f.Keep, 1), 0)
	for ; first > 0 && f.KeepFor > 0; first-- {
		head, err := offline.ReadHead(offline.BaseName(f.Dir, bases[first]))
		if err == nil && time.Since(head.Time) > f.KeepFor {
			break
		}
	}
	for ; first > 0; first-- { // a restore needs the base before a damaged one
		if _, err := offline.CheckFile(offline.BaseName(f.Dir, bases[first])); err == nil {
			break
		}
	}
	for _, number := range bases[:first] {
		err = errors.Join(err, os.Remove(offline.BaseName(f.Dir, number)))
	}
	for _, number := range changes {
		if number < bases[first] {
			err = errors.Join(err, os.Remove(offline.ChangesName(f.Dir, number)))
		}
	}
	return err
}
