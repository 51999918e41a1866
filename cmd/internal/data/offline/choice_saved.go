package offline

import (
	"errors"
	"fmt"
	"slices"
)

// NewestSaved returns the newest backup of a cluster in a directory of 'grove backup save --keep'. Without a name it takes
// the newest cluster, unless that cluster ran at the same time as another cluster, or began empty and is smaller.
func (s Source) NewestSaved(clusters []*Cluster, name string) (file string, err error) {
	if name != "" {
		i := slices.IndexFunc(clusters, func(c *Cluster) bool { return c.Name == name })
		if i < 0 {
			return "", fmt.Errorf("no backup is of cluster %q", name)
		}
		clusters = clusters[i : i+1]
	}
	switch len(clusters) {
	case 0:
		return "", errors.New("no backup can be read")
	case 1:
		return clusters[0].newestFile(), nil
	}
	s.Keys.OnClearText = nil // the restore itself warns
	var all candidates
	var from Source
	last := clusters[len(clusters)-1]
	for _, cluster := range clusters {
		if cluster != last && cluster.end.Saved.After(last.Backups[0].Saved) {
			return "", fmt.Errorf("the clusters %s and %s ran at the same time, so --cluster must choose", cluster.Name, last.Name)
		}
		c := candidate{Cluster: cluster}
		from = Source{Name: cluster.newestFile(), Keys: s.Keys, Store: s.Store}
		if c.newest, c.err = from.reach(Moment{}); c.err != nil && cluster == last {
			return "", c.err
		}
		all = append(all, c)
	}
	empty, err := all.beganEmpty(from, Moment{}, &all[len(all)-1])
	if err == nil && empty {
		err = fmt.Errorf("the newest cluster, %s, began empty, so --cluster must choose", last.Name)
	}
	return from.Name, err
}

// newestFile returns the backup with the longest log, because the clock that has named the files may have been wrong.
func (c *Cluster) newestFile() (file string) {
	for _, b := range c.Backups {
		if b.Index == c.end.Index {
			file = b.File
		}
	}
	return file
}
