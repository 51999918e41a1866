package offline

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/data/storage"
	"github.com/grove-coordination/grove/core/state/txn"
)

// candidate is a cluster in a folder of 'grove backup follow', with its newest state.
type candidate struct {
	*Cluster
	newest Reached
	err    error // why the newest state cannot be read
}

// String says what the folder has of the cluster.
func (c candidate) String() string {
	since := c.Files()[0].Time.Format(timeLayout)
	if c.err != nil {
		return fmt.Sprintf("cluster %s begins at %s, and cannot be read to its end (%v)", c.Name, since, c.err)
	}
	return fmt.Sprintf("cluster %s has %d nodes, from %s to %s", c.Name, c.newest.Nodes, since, describe(c.newest.Time, c.newest.Zxid))
}

// candidates lists the clusters from which a restore chooses.
type candidates []candidate

// readCandidates reads the newest state of each cluster in a folder.
func readCandidates(from Source, clusters []*Cluster) (all candidates) {
	for _, cluster := range clusters {
		c := candidate{Cluster: cluster}
		c.newest, c.err = reachInSeries(from.only(cluster, clusters), Moment{})
		all = append(all, c)
	}
	return all
}

// String says what the folder has of each cluster.
func (all candidates) String() string {
	var texts []string
	for _, c := range all {
		texts = append(texts, c.String())
	}
	return strings.Join(texts, "; ")
}

// beganEmpty reports whether a cluster has fewer nodes than another one, and none that it can have got from that one.
func (all candidates) beganEmpty(from Source, newest Moment, c *candidate) (bool, error) {
	var ends []time.Time // of the clusters that may be larger
	for _, other := range all {
		switch {
		case other.Cluster == c.Cluster:
		case other.err != nil:
			files := other.Files()
			ends = append(ends, files[len(files)-1].Time)
		case other.newest.Nodes > c.newest.Nodes:
			ends = append(ends, other.newest.Time)
		}
	}
	if len(ends) == 0 {
		return false, nil
	}
	state, _, err := from.StateAt(newest)
	if err != nil {
		return false, err
	}
	end, inherits := slices.MinFunc(ends, time.Time.Compare).UnixMilli(), false
	err = state.Export(func(n *txn.ForeignNode) error {
		inherits = inherits || n.Stat.Ctime > 0 && n.Stat.Ctime <= end
		return nil
	})
	return !inherits, err
}

// only returns the folder without the files of the other clusters.
func (s Source) only(c *Cluster, clusters []*Cluster) Source {
	owners := make(map[int]*Cluster)
	for _, owner := range clusters {
		for _, b := range owner.Backups {
			owners[b.Number] = owner
		}
	}
	s.hides = func(number int) bool {
		for number > 0 && owners[number] == nil { // damaged files may continue the cluster before them
			number--
		}
		return owners[number] != c
	}
	return s
}

// reachInFolder does the work of reach for a folder of 'grove backup follow', which may hold several clusters. Unless the
// operator has chosen one, it then lists them all, in a warning or in its error.
func reachInFolder(from Source, until Moment) (Reached, error) {
	var archived []string
	clusters, err := ReadableClusters(from.Store, from.Name, func(_ int, err error) error {
		if !errors.Is(err, storage.ErrArchived) {
			return err
		}
		archived = []string{"the restore ignores archived backups: " + err.Error()}
		return nil
	})
	if err != nil {
		return Reached{}, err
	}
	reached, err := reachInClusters(from, clusters, until)
	reached.Warnings = append(reached.Warnings, archived...)
	return reached, err
}

func reachInClusters(from Source, clusters []*Cluster, until Moment) (Reached, error) {
	chosen := until.Cluster
	until.Cluster = ""
	if chosen != "" && len(clusters) > 0 {
		i := slices.IndexFunc(clusters, func(c *Cluster) bool { return c.Name == chosen })
		if i < 0 {
			return Reached{}, fmt.Errorf("%s has no cluster %q: %v", from.Name, chosen, readCandidates(from, clusters))
		}
		return reachInSeries(from.only(clusters[i], clusters), until)
	}
	if len(clusters) < 2 {
		return reachInSeries(from, until)
	}
	all := readCandidates(from, clusters)
	holds := fmt.Sprintf("%s holds %d clusters, and 'grove backup restore --cluster ID' chooses one: %v", from.Name, len(all), all)
	reached, err := reachInSeries(from, until)
	if err != nil {
		return reached, fmt.Errorf("%w; %s", err, holds)
	}
	i := slices.IndexFunc(all, func(c candidate) bool { return c.Has(BaseName(from.Name, reached.base)) })
	if i < 0 {
		return reached, fmt.Errorf("%s has got a new base meanwhile: try again", from.Name)
	}
	if until == (Moment{}) {
		empty, err := all.beganEmpty(from, Moment{Cluster: all[i].Name}, &all[i])
		if err != nil {
			return reached, err
		}
		if empty {
			return reached, fmt.Errorf("the newest cluster, %s, began empty; %s", all[i].Name, holds)
		}
	}
	reached.Warnings = append(reached.Warnings, fmt.Sprintf("this is the data of cluster %s; %s", all[i].Name, holds))
	return reached, nil
}
