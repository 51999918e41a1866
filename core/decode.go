package core

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// keptTxns is the largest buffer of records that Apply uses again.
const keptTxns = 1 << 13

// batchDecoder reads the records of one batch after the other into the same memory. Only Apply uses it.
type batchDecoder struct {
	decoder txn.Decoder
	txns    []txn.Txn
}

var batchDecoders = sync.Pool{New: func() any { return new(batchDecoder) }}

// decode returns the records of all entries, which are valid until release. A record that cannot be read was written by a
// newer version: the checksums of the log are right.
func (d *batchDecoder) decode(batch []replica.Entry) ([]txn.Txn, error) {
	for _, e := range batch {
		from := len(d.txns)
		d.txns = slices.Grow(d.txns, len(e.Records))[:from+len(e.Records)]
		for i, record := range e.Records {
			t := &d.txns[from+i]
			if err := d.decoder.Decode(record, t); err != nil {
				return nil, fmt.Errorf("record %d of entry %d of the log cannot be read: %w: %w", i+1, e.Index, err, replica.ErrNewerVersion)
			}
			if t.Level > FeatureLevel {
				return nil, fmt.Errorf("the feature level of the cluster is %d, and this version has %d: %w", t.Level, FeatureLevel, replica.ErrNewerVersion)
			}
			ownPaths(t)
		}
	}
	return d.txns, nil
}

// release drops the records, so that the buffer keeps no entry in memory, and returns the decoder to its pool.
func (d *batchDecoder) release() {
	d.decoder = txn.Decoder{}
	clear(d.txns)
	if d.txns = d.txns[:0]; cap(d.txns) > keptTxns {
		d.txns = nil
	}
	batchDecoders.Put(d)
}

func ownPaths(t *txn.Txn) {
	own(&t.Op)
	if t.Foreign == nil {
		return
	}
	for _, followed := range t.Foreign.Followed {
		for i := range followed.Ops {
			own(&followed.Ops[i])
		}
	}
}

// own gives an operation a copy of its path, which the feed keeps, so that a small change does not keep the whole entry
// it came in. The tree copies the data itself.
func own(op *sdk.Op) {
	op.Path = strings.Clone(op.Path)
	for i := range op.Ops {
		own(&op.Ops[i])
	}
}
