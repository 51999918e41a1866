package backup

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// datedLayout is the name of a file in a DatedFolder, as a layout for a time in UTC. Such names sort by age.
const datedLayout = "2006-01-02T150405Z.grove"

// DatedFolder is a folder of 'grove backup save --keep', in which each backup is named after its time.
type DatedFolder string

// File returns the path for a backup that begins now.
func (f DatedFolder) File(now time.Time) string {
	return filepath.Join(string(f), now.UTC().Format(datedLayout))
}

// List returns the names of the backups, the oldest first.
func (f DatedFolder) List() ([]string, error) { return f.find(isDated) }

// Prune deletes the oldest backups until keep are left, and the incomplete files of earlier runs. It keeps saved, the backup
// that was just made, even if a wrong clock has made it look old. It counts the backups with later names separately,
// because either their clock or the present one is wrong.
func (f DatedFolder) Prune(saved string, keep int) error {
	saved = filepath.Base(saved)
	others, err := f.find(func(name string) bool { return isDated(name) && name != saved })
	if err != nil {
		return err
	}
	incomplete, err := f.find(func(name string) bool {
		return strings.HasSuffix(name, ".partial") && name < saved && isDated(name[:min(len(name), len(datedLayout))])
	})
	if err != nil {
		return err
	}
	later, _ := slices.BinarySearch(others, saved)
	surplus := func(names []string) []string { return names[:max(0, len(names)+1-keep)] }
	for _, name := range slices.Concat(surplus(others[:later]), surplus(others[later:]), incomplete) {
		if err := os.Remove(filepath.Join(string(f), name)); err != nil {
			return err
		}
	}
	return nil
}

// find returns the sorted names of the files that match.
func (f DatedFolder) find(matches func(name string) bool) (names []string, err error) {
	entries, err := os.ReadDir(string(f))
	for _, entry := range entries {
		if entry.Type().IsRegular() && matches(entry.Name()) {
			names = append(names, entry.Name())
		}
	}
	return names, err
}

func isDated(name string) bool {
	_, err := time.Parse(datedLayout, name)
	return err == nil
}
