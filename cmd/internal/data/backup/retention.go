package backup

import (
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
)

// surplus returns the backups that come before the last keep whole ones. A damaged backup does not count.
func surplus(store storage.Store, backups []offline.Stored, keep int) []offline.Stored {
	if len(backups) <= keep {
		return nil
	}
	end := len(backups)
	for ; end > 0 && keep > 0; end-- {
		if isWhole(store, &backups[end-1]) {
			keep--
		}
	}
	return backups[:end]
}

// isWhole reports whether the checksum of a backup is right. It needs no key.
func isWhole(store storage.Store, b *offline.Stored) bool {
	if b.File == "" {
		return false
	}
	_, err := offline.CheckFile(store, b.File)
	return err == nil
}

// replaceable returns the backups that a new file may replace, and that file itself: those of its cluster that are not ahead
// of it. It also returns the other clusters, whose backups no job deletes.
func replaceable(clusters []*offline.Cluster, file string) (own []offline.Stored, others []*offline.Cluster) {
	for _, c := range clusters {
		at := slices.IndexFunc(c.Backups, func(b offline.Stored) bool { return b.File == file })
		if at < 0 {
			others = append(others, c)
			continue
		}
		for i, b := range c.Backups {
			marksBegin := i == 0 && c.SharesID()
			if i == at || !marksBegin && b.Index <= c.Backups[at].Index {
				own = append(own, b)
			}
		}
	}
	return own, others
}

// otherClusterStays returns the warning about a cluster in the folder that the server does not belong to.
func otherClusterStays(c *offline.Cluster) string {
	return "the backups of another cluster than the server's stay until you delete them: " + describeFiles(c)
}

// unreadable collects the backups that a store refuses to read, for example because it has archived them. The backups before
// them stay too, because an unreadable backup may be the only proof that those belong to another cluster.
type unreadable struct {
	store storage.Store
	saved string // the new backup
	errs  []error
}

// skip notes the error for a backup. It returns the error if the new backup is unreadable too, as during an outage.
func (u *unreadable) skip(file string, err error) error {
	if _, failed := offline.ReadHead(u.store, u.saved); failed != nil || file == u.saved {
		return err
	}
	u.errs = append(u.errs, err)
	return nil
}

func (u *unreadable) warnings() []string {
	if len(u.errs) == 0 {
		return nil
	}
	const text = "unreadable backups (%d) and the backups before them stay until you delete them: %v"
	return []string{fmt.Sprintf(text, len(u.errs), u.errs[len(u.errs)-1])}
}
