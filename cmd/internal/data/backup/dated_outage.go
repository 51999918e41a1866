package backup

import (
	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
)

// expendable returns the backups that neither their number nor an outage of the job keeps. The last of backups is new.
//
// After an outage longer than KeepFor, all earlier backups are too old at once, and the new backups may hold the damage
// that stopped the job. So the last backup before the outage stays until the job has run for KeepFor again.
func (r Retention) expendable(store storage.Store, backups []offline.Stored, keep int) []offline.Stored {
	last := len(backups) - 1
	old, now := surplus(store, backups[:last], keep), dateOf(backups[last].File)
	for i := last; i > 0 && now.Sub(dateOf(backups[i].File)) < r.KeepFor; i-- {
		if dateOf(backups[i].File).Sub(dateOf(backups[i-1].File)) > r.KeepFor {
			return old[:min(len(old), len(surplus(store, backups[:i], 1)))]
		}
	}
	return old
}
