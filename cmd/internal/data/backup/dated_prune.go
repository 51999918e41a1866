package backup

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
)

// Retention says which backups of a cluster stay in a DatedFolder, besides the new one.
type Retention struct {
	Keep    int           // so many at least, with the new one
	KeepFor time.Duration // and all files that are younger
}

// covers reports whether the retention applies to the backup of a name. A script's files with a local time expire only by
// their age, so --keep leaves them alone.
func (r Retention) covers(name string) bool {
	return r.KeepFor > 0 || strings.HasSuffix(name, "Z.grove")
}

// isYoung reports whether a file stays because of its age.
func (r Retention) isYoung(store storage.Store, file string) bool {
	info, err := store.Stat(file)
	return r.KeepFor > 0 && (err != nil || time.Since(info.Modified) < r.KeepFor)
}

// Prune deletes the backups that saved replaces, and the empty and incomplete files of earlier runs. The caller has
// verified saved. Prune counts the backups with later names separately, because either their clock or the present one is
// wrong. It returns a warning for the files that it will never delete.
func (f DatedFolder) Prune(saved string, r Retention) (warnings []string, err error) {
	names, err := f.List()
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !r.covers(name) })
	skipped := unreadable{store: f.Store, saved: saved}
	var past, future time.Time // of the last unreadable backups before and after saved
	clusters, unknown, err := f.clusters(names, func(file string, err error) error {
		if at := dateOf(file); at.After(dateOf(saved)) {
			future = at
		} else {
			past = at
		}
		return skipped.skip(file, err)
	})
	if err != nil {
		return nil, err
	}
	own, others := replaceable(clusters, saved)
	own = slices.DeleteFunc(own, func(b offline.Stored) bool {
		return dateOf(b.File).Before(past) || !future.IsZero() && dateOf(b.File).After(dateOf(saved))
	})
	warnings = skipped.warnings()
	at := slices.IndexFunc(own, func(b offline.Stored) bool { return b.File == saved })
	if at < 0 {
		return nil, fmt.Errorf("%s was deleted or changed meanwhile", saved)
	}
	for _, c := range others {
		warnings = append(warnings, otherClusterStays(c))
	}
	var old []string
	for _, file := range unknown {
		info, err := f.Store.Stat(file)
		if err == nil && info.Size == 0 {
			old = append(old, file)
		} else {
			warnings = append(warnings, file+" cannot be read, and stays until you delete it")
		}
	}
	keep := max(r.Keep-1, 0)
	if r.KeepFor == 0 {
		old = old[:max(len(old)-keep, 0)] // empty files count separately too
	}
	for _, b := range slices.Concat(r.expendable(f.Store, own[:at+1], keep), surplus(f.Store, own[at+1:], keep)) {
		old = append(old, b.File)
	}
	incomplete, err := f.incomplete(dateOf(saved), r)
	if err != nil {
		return warnings, err
	}
	old = slices.DeleteFunc(old, func(file string) bool { return r.isYoung(f.Store, file) })
	for _, file := range slices.Concat(old, incomplete) {
		if err := f.Store.Remove(file); err != nil {
			return warnings, err
		}
	}
	return warnings, nil
}

// incomplete returns the files that runs before a time have not finished.
func (f DatedFolder) incomplete(before time.Time, r Retention) (files []string, err error) {
	names, err := f.find(func(name string) bool { return strings.HasSuffix(name, ".partial") })
	for _, name := range names {
		date, _, _ := strings.Cut(name, ".grove.")
		begun := dateOf(date + ".grove")
		if !begun.IsZero() && begun.Before(before) && r.covers(date+".grove") {
			files = append(files, f.path(name))
		}
	}
	return files, err
}
