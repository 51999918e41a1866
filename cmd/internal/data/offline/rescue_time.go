package offline

import (
	"errors"
	"time"

	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// lastWrite returns the time of the last write in a data directory, by the clock of the leader. If the log has no write
// after the snapshot, it returns the time of the snapshot, and without a snapshot the zero time.
func (r Rescue) lastWrite(dir string) (last time.Time, err error) {
	old, err := openFolder(dir, r.Keys)
	if err != nil {
		return last, err
	}
	defer func() { err = errors.Join(err, old.Close()) }()
	for stored, err := range (&salvaged{folder: old}).entries() { // without Salvage, damage has already failed the rescue
		if err != nil {
			return last, err
		}
		if at := timeOfWrite(stored); !at.IsZero() {
			last = at
		}
	}
	if !last.IsZero() {
		return last, nil
	}
	state, err := inspectState(old)
	if state == nil {
		return last, err
	}
	return state.Time, err
}

// timeOfWrite returns the time of a log entry that changes nodes or accounts for a client, and otherwise the zero time.
func timeOfWrite(stored disk.Stored) time.Time {
	entry, _ := stored.Entry() // the rescue has checked the entry
	for _, record := range entry.Records {
		t, err := txn.Decode(record)
		if err == nil && (t.Kind == txn.Access || t.Kind == txn.Write && changesNodes(t.Op.Kind)) {
			return time.UnixMilli(entry.Time).UTC()
		}
	}
	return time.Time{}
}

// changesNodes leaves out the records that a client which only reads also causes.
func changesNodes(kind sdk.OpKind) bool { return kind != sdk.OpSync && kind != sdk.OpCloseSession }
