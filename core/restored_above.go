package core

import (
	"fmt"

	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/leap"
	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/txn"
)

// ContinueAbove returns a backup whose log ends with a zxid that its cluster gave out later, so that a restore continues
// above that one, and above the terms and revisions of its time. The zxid must be above the backup's own, and below 2^53.
// The caller passes the result to MarkRestored.
func ContinueAbove(backup disk.Backup, zxid int64) disk.Backup {
	raised := backup
	raised.Name = fmt.Sprintf("%s above %d", backup.Name, zxid) // members with different logs must not form a cluster
	raised.Entries = func(yield func(disk.Stored, error) bool) {
		index, term := backup.Index, backup.Term
		for s, err := range backup.Entries {
			if !yield(s, err) || err != nil {
				return
			}
			index, term = s.Index, s.Term
		}
		add := func(millis int64, records ...txn.Txn) bool {
			data := batch.New(0, term)
			batch.SetTime(data, millis)
			for i := range records {
				data = batch.AppendRecord(data, txn.Append(nil, &records[i]))
			}
			index++
			return yield(disk.Stored{Index: index, Term: term, Kind: disk.KindRecords, Data: data}, nil)
		}
		if !add(0, txn.Txn{Kind: txn.Raise, Level: uint64(feature.Epochs)}) { // no record of level 1 skips zxids
			return
		}
		// This entry is that of a restore at the time of the zxid. It leaves the steady clock alone, so nothing ages.
		millis := zxid / leap.ZxidsPerMilli
		term = max(term+fsm.RestoreTerms, leap.Term(0, millis*1000))
		add(millis, txn.Txn{Kind: txn.Continue, Above: zxid}, txn.Txn{Kind: txn.Clock, Steady: 1})
	}
	return raised
}
