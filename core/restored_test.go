package core

import (
	"bytes"
	"io"
	"testing"

	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/txn"
)

func TestBackupsGetTheEntriesThatTheirLevelKnows(t *testing.T) {
	raise := func(index, packedIn, level uint64) disk.Stored {
		record := txn.Append(nil, &txn.Txn{Kind: txn.Raise, Level: level})
		return disk.Stored{Index: index, Term: 2, Data: batch.AppendRecord(batch.New(0, packedIn), record)}
	}
	snapshotAt := func(level uint64) []byte {
		var out bytes.Buffer
		state := NewDetached()
		entry, _ := raise(1, 2, level).Entry()
		if err := state.Apply(entry); err != nil {
			t.Fatal(err)
		}
		if _, err := state.WriteTo(&out); err != nil {
			t.Fatal(err)
		}
		return out.Bytes()
	}
	for name, test := range map[string]struct {
		snapshot []byte
		log      []disk.Stored
		added    int
	}{
		"level 1":               {snapshot: snapshotAt(1)},
		"level 2":               {snapshot: snapshotAt(2), added: 1},
		"level 3":               {snapshot: snapshotAt(3), added: 2},
		"level 5":               {snapshot: snapshotAt(5), added: 1},
		"raised from 4 to 5":    {snapshot: snapshotAt(4), log: []disk.Stored{raise(2, 2, 5)}, added: 1},
		"raised to 2":           {log: []disk.Stored{raise(1, 2, 2)}, added: 1},
		"raised to 3":           {log: []disk.Stored{raise(1, 2, 3), raise(2, 2, 2)}, added: 2},
		"raised after snapshot": {snapshot: snapshotAt(2), log: []disk.Stored{raise(2, 2, 3)}, added: 2},
		"raise without effect":  {snapshot: snapshotAt(2), log: []disk.Stored{raise(2, 1, 3)}, added: 1},
	} {
		backup := disk.Backup{Entries: func(yield func(disk.Stored, error) bool) {
			for i := 0; i < len(test.log) && yield(test.log[i], nil); i++ {
			}
		}}
		if test.snapshot != nil {
			backup.Snapshot, backup.Index, backup.Term = bytes.NewReader(test.snapshot), 1, 2
		}
		marked, err := MarkRestored(backup)
		if err != nil {
			t.Fatal(name, err)
		}
		if test.snapshot != nil {
			if got, _ := io.ReadAll(marked.Snapshot); !bytes.Equal(got, test.snapshot) {
				t.Errorf("%s: the snapshot has changed", name)
			}
		}
		added := -len(test.log)
		for range marked.Entries {
			added++
		}
		if added != test.added {
			t.Errorf("%s: %d entries were added", name, added)
		}
	}
}
