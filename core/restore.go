package core

import (
	"bytes"
	"fmt"
	"io"
	"time"

	"github.com/grove-coordination/grove/core/backup"
	"github.com/grove-coordination/grove/core/backup/leap"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/txn"
)

// MarkRestored returns a backup whose log ends with entries that make the new cluster skip revisions and terms, which
// clients may know from the time after the backup. The entries depend only on the backup, so all members get the same.
// The entries have the feature level of the backup, so a backup of level 2 skips only terms, and one of level 1
// nothing. The numbers that differ between two restores come from the first leader; see fsm.FirstRecords. From level 5 on
// only that leader skips revisions, so that repeated restores do not take them ahead of the clock.
//
// The new cluster refuses to renew the leases of the backup. Their nodes stay for their time to live.
func MarkRestored(backup disk.Backup) (disk.Backup, error) { return markRestored(backup, false) }

// MarkRestoredWithLeases works like MarkRestored, but the leases stay valid. That is safe only if the backup has every write
// of its cluster. All members must make the same choice, or they do not form one cluster.
func MarkRestoredWithLeases(backup disk.Backup) (disk.Backup, error) {
	backup.Name += " with leases"
	return markRestored(backup, true)
}

func markRestored(backup disk.Backup, keepLeases bool) (disk.Backup, error) {
	level, marked := feature.Level(feature.First), backup
	if backup.Snapshot != nil {
		var read bytes.Buffer
		head, err := fsm.ReadHead(io.TeeReader(backup.Snapshot, &read))
		if err != nil {
			return backup, err
		}
		level, marked.Snapshot = head.Level, io.MultiReader(&read, backup.Snapshot)
	}
	marked.Entries = func(yield func(disk.Stored, error) bool) {
		index, term := backup.Index, backup.Term
		kept, wasKept := txn.Append(nil, fsm.LeaseChoice(true)), false
		for s, err := range backup.Entries {
			if !yield(s, err) || err != nil {
				return
			}
			index, term = s.Index, s.Term
			if s.Kind == disk.KindRecords { // a restored folder that never ran still has the choice of its restore
				wasKept = wasKept || bytes.HasSuffix(s.Data, kept)
			}
			if !level.Has(feature.RestoredRevisions) {
				level = max(level, raisedLevel(s))
			}
		}
		var added []*txn.Txn
		if level.Has(feature.Restores) && !level.Has(feature.RestoredRevisions) {
			added = append(added, &txn.Txn{Kind: txn.Restore})
		}
		if level.Has(feature.Extensions) && (keepLeases || wasKept) {
			added = append(added, fsm.LeaseChoice(keepLeases))
		}
		for _, record := range added {
			index++
			data := batch.AppendRecord(batch.New(0, term), txn.Append(nil, record))
			if !yield(disk.Stored{Index: index, Term: term, Kind: disk.KindRecords, Data: data}, nil) {
				return
			}
		}
		if level.Has(feature.Epochs) {
			yield(disk.Stored{Index: index + 1, Term: term + fsm.RestoreTerms, Kind: disk.KindNoop}, nil)
		}
	}
	return marked, nil
}

// raisedLevel returns the highest feature level that an entry starts, or 0.
func raisedLevel(s disk.Stored) (level feature.Level) {
	entry, _ := s.Entry() // disk.Create reports a damaged one
	for _, record := range entry.Records {
		if t, err := txn.Decode(record); err == nil && t.Kind == txn.Raise {
			level = max(level, feature.Level(t.Level))
		}
	}
	return level
}

var _ replica.Opener = machine{}

// FirstRecords implements replica.Opener.
func (n machine) FirstRecords(term uint64, now int64) (records [][]byte) {
	n.store.View(func(s *fsm.State) {
		for _, t := range fsm.FirstRecords(s, term, now) {
			records = append(records, txn.Append(nil, &t))
		}
	})
	return records
}

// ExpectBackups makes the server of a restored data directory report backups that do not resume. last is the time of the
// restored backup. continuous says that the old cluster had a continuous backup.
func ExpectBackups(dir string, last time.Time, continuous bool) error {
	return backup.Expect(dir, last, continuous)
}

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
