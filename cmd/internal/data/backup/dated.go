package backup

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
)

// The names of the files in a DatedFolder have these layouts.
const (
	datedLayout  = "2006-01-02T150405Z.grove" // in UTC
	scriptLayout = "2006-01-02T150405.grove"  // in local time, from a script that calls 'grove backup save FILE'
)

// DatedFolder is a folder of 'grove backup save --keep', in which each backup is named after its time.
type DatedFolder struct {
	Store storage.Store
	Dir   string
}

// File returns the path for a backup that begins now.
func (f DatedFolder) File(now time.Time) string { return f.path(now.UTC().Format(datedLayout)) }

func (f DatedFolder) path(name string) string { return storage.Join(f.Dir, name) }

// List returns the names of the backups, the oldest first.
func (f DatedFolder) List() ([]string, error) {
	names, err := f.find(func(name string) bool { return !dateOf(name).IsZero() })
	slices.SortStableFunc(names, func(a, b string) int { return dateOf(a).Compare(dateOf(b)) })
	return names, err
}

// clusters groups backups by their cluster. It also returns the files that do not show their cluster. It needs no key.
// A failed request is an error, unless skip is given and returns nil for it.
func (f DatedFolder) clusters(names []string, skip func(file string, err error) error) (clusters []*offline.Cluster, unknown []string, err error) {
	var backups []offline.Stored
	for _, name := range names {
		head, err := offline.ReadHead(f.Store, f.path(name))
		if errors.Is(err, storage.ErrStore) {
			if skip != nil && skip(f.path(name), err) == nil {
				continue
			}
			return nil, nil, err
		}
		if err != nil {
			unknown = append(unknown, f.path(name))
			continue
		}
		backups = append(backups, offline.Stored{Head: head, File: f.path(name)})
	}
	return offline.ByCluster(backups), unknown, nil
}

// DescribeClusters says what the folder has of each cluster. It returns "" unless there may be several.
func (f DatedFolder) DescribeClusters(keys backupkey.Keys) string {
	names, _ := f.List() // a folder that cannot be listed shows no cluster
	clusters, _, err := f.clusters(names, nil)
	if err != nil {
		return fmt.Sprintf("cannot check whether %s holds several clusters: %v", f.Dir, err)
	}
	if len(clusters) < 2 {
		return ""
	}
	keys.OnClearText = nil // these files are not restored
	var texts []string
	for _, c := range clusters {
		text, newest := describeFiles(c), c.Backups[len(c.Backups)-1].File
		report, err := offline.Source{Name: newest, Keys: keys, Store: f.Store}.Inspect()
		switch {
		case err != nil:
			text += fmt.Sprintf(" (%v)", err)
		case report.State != nil && report.Log.Entries == 0:
			text += fmt.Sprintf(", with %d nodes", report.State.Nodes)
		}
		texts = append(texts, text)
	}
	return fmt.Sprintf("%s holds %d clusters: %s", f.Dir, len(clusters), strings.Join(texts, "; "))
}

// Newest returns the backup that a restore of the whole directory takes. The name of the cluster may be empty.
func (f DatedFolder) Newest(cluster string, keys backupkey.Keys) (file string, err error) {
	names, err := f.List()
	if err != nil {
		return "", err
	}
	clusters, unknown, err := f.clusters(names, nil)
	if err != nil {
		return "", err
	}
	file, err = offline.Source{Name: f.Dir, Keys: keys, Store: f.Store}.NewestSaved(clusters, cluster)
	if err != nil {
		return "", err
	}
	for _, other := range unknown {
		if !dateOf(other).Before(dateOf(file)) {
			return "", fmt.Errorf("%s may be the newest backup, and cannot be read", other)
		}
	}
	return file, nil
}

// describeFiles names the first and the last file of a cluster.
func describeFiles(c *offline.Cluster) string {
	files := c.Files()
	first, last := filepath.Base(files[0].File), filepath.Base(files[len(files)-1].File)
	if len(files) == 1 {
		return fmt.Sprintf("cluster %s has %s", c.Name, first)
	}
	return fmt.Sprintf("cluster %s has %d backups from %s to %s", c.Name, len(files), first, last)
}

// find returns the sorted names of the files that match.
func (f DatedFolder) find(matches func(name string) bool) (names []string, err error) {
	entries, err := f.Store.List(f.Dir)
	for _, entry := range entries {
		if matches(entry.Name) {
			names = append(names, entry.Name)
		}
	}
	return names, err
}

// dateOf returns the time in the name of a backup, or zero for any other file.
func dateOf(file string) time.Time {
	at, err := time.Parse(datedLayout, filepath.Base(file))
	if err != nil {
		at, _ = time.ParseInLocation(scriptLayout, filepath.Base(file), time.Local)
	}
	return at
}
