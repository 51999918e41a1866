package backup

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
)

// resume continues the newest changes in the folder. If they or their base are damaged, a new base follows.
func (f *follower) resume() error {
	f.based, f.chain = false, chain{}
	if err := errors.Join(f.closeChanges(), f.Store.CheckLock()); err != nil {
		return err
	}
	bases, changes, err := offline.Series(f.Store, f.Dir)
	if err != nil {
		return err
	}
	if err := f.refuseClearText(bases); err != nil {
		return err
	}
	f.number = slices.Max(slices.Concat(bases, changes, []int{0}))
	if len(changes) == 0 {
		return nil
	}
	newest := slices.Max(changes)
	f.changes, err = offline.ContinueChanges(f.Store, offline.ChangesName(f.Dir, newest), f.Keys)
	if offline.IsDamage(err) || errors.Is(err, storage.ErrCannotContinue) || errors.Is(err, storage.ErrArchived) {
		f.Note("%v: a new base follows", err)
		return nil
	}
	if err != nil {
		return err
	}
	if f.changes.Encrypted && !f.Keys.Decided() {
		return backupkey.Refusal(offline.ChangesName(f.Dir, newest))
	}
	if f.number > newest { // the newest base has no changes
		base, err := offline.CheckFile(f.Store, offline.BaseName(f.Dir, f.number))
		if isOutage(err) {
			return err
		}
		if err == nil && (f.number > newest+1 || base.Index <= f.changes.Index || base.Cluster != f.changes.Cluster) {
			f.Note("%s is missing: a new base follows", offline.ChangesName(f.Dir, f.number))
			return f.closeChanges()
		}
		switch failed := f.Store.Remove(offline.BaseName(f.Dir, f.number)); { // the changes had not come as far
		case errors.Is(failed, storage.ErrStore) && err == nil:
			f.Note("%v: the changes continue after that base", failed)
			f.number = newest
			if err := f.turnAt(base.Position()); err != nil {
				return err
			}
			newest = f.number
		case errors.Is(failed, storage.ErrStore):
			f.Note("%v: a new base follows", failed)
			return f.closeChanges()
		case failed != nil:
			return failed
		}
		f.number = newest
	}
	base, err := offline.CheckFile(f.Store, offline.BaseName(f.Dir, newest))
	var info storage.Info
	if err == nil {
		info, err = f.Store.Stat(offline.BaseName(f.Dir, newest))
	}
	if isOutage(err) {
		return err
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		f.Note("%v: a new base follows", err)
	}
	if err == nil {
		f.setBase(newest, info.Size)
	}
	if f.based && base.Encrypted != f.Keys.Name() {
		f.based = false
		f.Note("the encryption has changed: a new base follows, and the older files stay as they are")
	}
	if f.changes.Encrypted != (f.Keys.Name() != "") { // no file has both encrypted and clear blocks
		return f.turnAt(f.changes.ChangesHead)
	}
	return nil
}

// isOutage reports whether the store has failed a request that may succeed later.
func isOutage(err error) bool {
	return errors.Is(err, storage.ErrStore) && !errors.Is(err, storage.ErrArchived)
}

// refuseClearText returns an error if the newest base is encrypted, and the operator has named no key.
func (f *follower) refuseClearText(bases []int) error {
	if len(bases) == 0 || f.Keys.Decided() {
		return nil
	}
	name := offline.BaseName(f.Dir, slices.Max(bases))
	head, err := offline.ReadHead(f.Store, name)
	if isOutage(err) {
		return err
	}
	if err == nil && head.Encrypted != "" {
		return backupkey.Refusal(name)
	}
	return nil
}

// age returns the age of a base by the clock that says least: the server's, this machine's, or this machine's without its
// jumps since the command started.
func (f *follower) age(base, newest *offline.Head) time.Duration {
	return min(newest.Time.Sub(base.Time), time.Since(base.Saved), f.started.Sub(base.Saved)+time.Since(f.started))
}

// startPrune prunes after a new base. In a bucket, the changes do not wait for that, and a failure is only a warning.
func (f *follower) startPrune() error {
	number := f.number
	if !f.Store.IsBucket() {
		return f.prune(number)
	}
	previous, done := f.pruned, make(chan struct{})
	f.pruned = done
	go func() { // Follow waits for it
		defer close(done)
		if previous != nil {
			<-previous
		}
		if err := f.prune(number); err != nil {
			f.Note("warning: older backups are not deleted: %v", err)
		}
	}()
	return nil
}

// prune deletes the bases that the new one replaces, and the changes behind them. It leaves other clusters alone.
func (f *follower) prune(number int) error {
	skipped, lastSkipped := unreadable{store: f.Store, saved: offline.BaseName(f.Dir, number)}, 0
	clusters, err := offline.ReadableClusters(f.Store, f.Dir, func(n int, err error) error {
		if n < number {
			lastSkipped = n
		}
		return skipped.skip(offline.BaseName(f.Dir, n), err)
	})
	if err != nil {
		return err
	}
	own, others := replaceable(clusters, offline.BaseName(f.Dir, number))
	own = slices.DeleteFunc(own, func(b offline.Stored) bool { return b.Number > number || b.Number < lastSkipped })
	if len(own) == 0 {
		return fmt.Errorf("the bases in %s were deleted", f.Dir)
	}
	for _, warning := range skipped.warnings() {
		f.Note("warning: %s", warning)
	}
	for _, c := range others {
		f.Note("%s", otherClusterStays(c))
	}
	first, newest := len(surplus(f.Store, own, max(f.Keep, 1))), &own[len(own)-1].Head
	for ; first > 0 && f.KeepFor > 0; first-- {
		if f.age(&own[first].Head, newest) > f.KeepFor && isWhole(f.Store, &own[first]) {
			break
		}
	}
	for _, b := range own[:first] {
		failed := f.Store.Remove(offline.BaseName(f.Dir, b.Number))
		if failed == nil || errors.Is(failed, os.ErrNotExist) {
			failed = f.Store.RemoveGrowing(offline.ChangesName(f.Dir, b.Number))
		}
		if err == nil && !errors.Is(failed, os.ErrNotExist) {
			err = failed
		}
	}
	return err
}
