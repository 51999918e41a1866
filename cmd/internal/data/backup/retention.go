package backup

import (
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
	return "the folder also holds another cluster than the server's, whose files stay until you delete them: " + describeFiles(c)
}
