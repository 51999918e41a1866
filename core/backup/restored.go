package backup

import (
	"path/filepath"
	"time"

	"github.com/grove-coordination/grove/core/replica/disk"
)

// beforeRestore is the name under which a restored cluster monitors the continuous backup of the old cluster, until any
// continuous backup confirms.
const beforeRestore = "before-restore"

// Expect writes the records with which a restored data directory starts, so that the server reports backups that do not
// resume. last is the time of the restored backup. continuous says that the old cluster had a continuous backup.
func Expect(dir string, last time.Time, continuous bool) error {
	if last.IsZero() {
		return nil
	}
	err := disk.WriteFile(filepath.Join(dir, lastFile), formatLast(last)+"\n")
	if err != nil || !continuous {
		return err
	}
	records := map[string]progress{beforeRestore: {Version: 1, State: begun, At: last.Unix()}}
	return disk.WriteFile(filepath.Join(dir, followsFile), string(encodeFollows(records)))
}
