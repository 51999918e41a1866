package offline

import (
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/storage"
)

// Stored is a backup in a folder of 'grove backup follow' or of 'grove backup save --keep'.
type Stored struct {
	Head
	File   string // "" for changes that have no base
	Number int    // in a folder of 'grove backup follow'
}

// Cluster has the backups that one cluster has left in a folder.
type Cluster struct {
	Name    string   // its id, followed by -2, -3 and so on if earlier clusters in the folder have the same
	Backups []Stored // in the order of the folder

	end Head // of the backup that has the most entries of the log
}

// SharesID reports whether an earlier cluster in the folder has the same id. Only the first backup then proves that the two
// differ.
func (c *Cluster) SharesID() bool { return c.Name != c.end.Cluster }

// Files returns the backups without the changes that have no base.
func (c *Cluster) Files() []Stored {
	return slices.DeleteFunc(slices.Clone(c.Backups), func(b Stored) bool { return b.File == "" })
}

// Has reports whether a file is a backup of the cluster.
func (c *Cluster) Has(file string) bool {
	return slices.ContainsFunc(c.Backups, func(b Stored) bool { return b.File == file })
}

// rewinds reports whether a backup has a shorter log than the cluster had, although it is not from an earlier time.
func (c *Cluster) rewinds(h *Head) bool {
	earlier := !h.Time.IsZero() && h.Time.Before(c.end.Time)
	return (h.Index < c.end.Index || h.Term < c.end.Term) && !earlier
}

// ByCluster groups the backups of a folder, which come oldest first. The id is not enough: a server keeps it when it
// starts on an old copy of its folder, and an id that derives from the members recurs when the cluster comes up empty.
func ByCluster(backups []Stored) (clusters []*Cluster) {
	latest, count := make(map[string]*Cluster), make(map[string]int) // by id
	for _, b := range backups {
		c := latest[b.Cluster]
		if c == nil || c.rewinds(&b.Head) {
			c = &Cluster{Name: b.Cluster}
			count[b.Cluster]++
			if count[b.Cluster] > 1 {
				c.Name = fmt.Sprintf("%s-%d", b.Cluster, count[b.Cluster])
			}
			latest[b.Cluster], clusters = c, append(clusters, c)
		}
		c.Backups = append(c.Backups, b)
		if b.Index >= c.end.Index {
			c.end = b.Head
		}
	}
	return slices.DeleteFunc(clusters, func(c *Cluster) bool { return len(c.Files()) == 0 })
}

// SeriesClusters returns the clusters that have a base in a folder of 'grove backup follow'. It needs no key. It omits a
// number if damage or an archive hides its cluster.
func SeriesClusters(store storage.Store, dir string) ([]*Cluster, error) {
	return ReadableClusters(store, dir, func(_ int, err error) error {
		if errors.Is(err, storage.ErrArchived) {
			return nil
		}
		return err
	})
}

// ReadableClusters is like SeriesClusters, but omits a number that the store refuses to read, if skip returns nil for it.
func ReadableClusters(store storage.Store, dir string, skip func(number int, err error) error) ([]*Cluster, error) {
	bases, changes, err := Series(store, dir)
	if err != nil {
		return nil, err
	}
	var backups []Stored
	for _, number := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(bases, changes)))) {
		head, err := ReadHead(store, BaseName(dir, number))
		if err != nil && (!isUnreadable(err) || errors.Is(err, storage.ErrArchived)) {
			head, err = readChangesHead(store, ChangesName(dir, number))
		}
		if isUnreadable(err) {
			if err := skip(number, err); err != nil {
				return nil, err
			}
		}
		if err != nil {
			continue
		}
		b := Stored{Head: head, Number: number}
		if slices.Contains(bases, number) {
			b.File = BaseName(dir, number)
		}
		backups = append(backups, b)
	}
	return ByCluster(backups), nil
}

// readChangesHead returns what a file of changes says about its base.
func readChangesHead(store storage.Store, name string) (Head, error) {
	for b, err := range readBlocks(store, name, nil) {
		if err != nil || b.number == 0 {
			return Head{Cluster: b.head.Cluster, Index: b.head.Index, Term: b.head.Term}, err
		}
	}
	return Head{}, errFile
}
