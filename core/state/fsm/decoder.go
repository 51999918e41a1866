package fsm

import (
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// maxReusedRecords limits the buffer that a Decoder keeps.
const maxReusedRecords = 1 << 13

// Decoder decodes the records of log entries into memory that it reuses. The zero value is ready to use.
type Decoder struct {
	decoder txn.Decoder
	records []txn.Txn
}

// Decode returns the records of all entries, which are valid until Reset. The log has verified its checksums, so a record
// that Decode cannot read comes from a newer release.
func (d *Decoder) Decode(entries []batch.Entry) ([]txn.Txn, error) {
	for _, e := range entries {
		from := len(d.records)
		d.records = slices.Grow(d.records, len(e.Records))[:from+len(e.Records)]
		for i, encoded := range e.Records {
			t := &d.records[from+i]
			if err := d.decoder.Decode(encoded, t); err != nil {
				return nil, fmt.Errorf("record %d of entry %d of the log cannot be read: %w: %w", i+1, e.Index, err, batch.ErrNewerVersion)
			}
			if t.Level > feature.Newest {
				return nil, fmt.Errorf("the feature level of the cluster is %d, and this version has %d: %w", t.Level, feature.Newest, batch.ErrNewerVersion)
			}
			cloneRecordPaths(t)
		}
	}
	return d.records, nil
}

// Reset drops the records, so that the decoder keeps no entry in memory.
func (d *Decoder) Reset() {
	d.decoder = txn.Decoder{}
	clear(d.records)
	if d.records = d.records[:0]; cap(d.records) > maxReusedRecords {
		d.records = nil
	}
}

// cloneRecordPaths copies the paths of a record out of its entry. The feed keeps the paths, and a small change must not keep
// a whole entry in memory. The tree copies the data itself.
func cloneRecordPaths(t *txn.Txn) {
	ClonePaths(&t.Op)
	if t.Foreign == nil {
		return
	}
	for _, followed := range t.Foreign.Followed {
		for i := range followed.Ops {
			ClonePaths(&followed.Ops[i])
		}
	}
}

// ClonePaths replaces the paths of an operation and of its parts by copies.
func ClonePaths(op *sdk.Op) {
	op.Path = strings.Clone(op.Path)
	for i := range op.Ops {
		ClonePaths(&op.Ops[i])
	}
}
