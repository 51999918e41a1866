package core

import (
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/txn"
)

// The zxids have jumped by 199 days after the backup, and the operator names one of them.
func TestBackupContinuesAboveALaterZxid(t *testing.T) {
	now := time.Now().UnixMilli()
	later := now<<10 + 1<<44 + 77
	for level := uint64(feature.First); level <= feature.Newest; level++ {
		data := batch.AppendRecord(batch.New(0, 2), txn.Append(nil, &txn.Txn{Kind: txn.Raise, Level: level}))
		batch.SetTime(data, now)
		saved := disk.Backup{Entries: func(yield func(disk.Stored, error) bool) { yield(disk.Stored{Index: 1, Term: 2, Data: data}, nil) }}
		backup, state := ContinueAbove(saved, later), NewDetached()
		for stored := range backup.Entries {
			entry, err := stored.Entry()
			if err == nil {
				err = state.Apply(entry)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if over, aged := state.Zxid()-later, state.machine.Steady-now; over <= 0 || over > 10_000 || aged != 0 || backup.Name == saved.Name {
			t.Errorf("level %d: the backup %q is %d zxids above, and has aged by %d ms", level, backup.Name, over, aged)
		}
	}
}
