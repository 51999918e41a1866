package plugin

import (
	"bytes"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/grove-coordination/grove/sdk"
)

// This file does for transactions what frequent.go does for operations. Frequent are those without details and revisions.

// frequentChanges is the largest number of changes in a frequent transaction. A change takes far more memory than bytes.
const frequentChanges = 64

// encodeFrequentTransactions returns the frame of some transactions, or nil unless all of them are frequent ones.
func encodeFrequentTransactions(id uint64, list []sdk.Transaction) []byte {
	size := 16
	for i := range list {
		if list[i].Writer != nil {
			return nil
		}
		for j := range list[i].Changes {
			if c := &list[i].Changes[j]; c.Previous != nil || c.Counted != nil {
				return nil
			}
		}
		size += 8 + transactionSize(&list[i])
	}
	w := fieldWriter{make([]byte, 0, size)}
	w.number(fieldID, int64(id))
	w.nested(fieldTransactions, func() {
		for i := range list {
			w.nested(1, func() { w.transaction(&list[i]) })
		}
	})
	return w.out
}

func (w *fieldWriter) transaction(t *sdk.Transaction) {
	w.number(1, t.Zxid)
	w.number(2, t.Time)
	w.number(3, t.Session)
	for i := range t.Changes {
		w.nested(4, func() {
			c := &t.Changes[i]
			w.number(1, int64(c.Kind))
			w.text(2, c.Path)
			w.data(3, c.Data)
			w.number(4, int64(c.Version))
			w.number(5, c.Owner)
			w.number(6, int64(protowire.EncodeBool(c.Private)))
			w.number(9, int64(protowire.EncodeBool(c.InSpace)))
		})
	}
}

// transactions reads the body of a frame of transactions.
func (r *fieldReader) transactions() []sdk.Transaction {
	n := r.count()
	if r.failed = r.failed || n == 0 || n > batch; r.failed { // no host sends that
		return nil
	}
	list := make([]sdk.Transaction, 0, n)
	r.nested(func() {
		r.failed = r.field != 1
		list = append(list, sdk.Transaction{})
		r.nested(func() { r.transactionField(&list[len(list)-1]) })
	})
	return list
}

func (r *fieldReader) transactionField(t *sdk.Transaction) {
	switch {
	case r.field == 1:
		t.Zxid = r.number()
	case r.field == 2:
		t.Time = r.number()
	case r.field == 3:
		t.Session = r.number()
	case r.field == 4 && len(t.Changes) < frequentChanges:
		t.Changes = append(t.Changes, sdk.Change{})
		r.nested(func() { r.changeField(&t.Changes[len(t.Changes)-1]) })
	default:
		r.failed = true
	}
}

func (r *fieldReader) changeField(c *sdk.Change) {
	switch r.field {
	case 1:
		c.Kind = sdk.ChangeKind(r.number())
	case 2:
		c.Path = string(r.bytes())
	case 3:
		c.Data = bytes.Clone(r.bytes()) // a frontend that keeps it must not keep the whole frame
	case 4:
		c.Version = int32(r.number())
	case 5:
		c.Owner = r.number()
	case 6:
		c.Private = r.number() != 0
	case 9:
		c.InSpace = r.number() != 0
	default:
		r.failed = true
	}
}
