package keys

import (
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// Writes returns the writes of a transaction, or nil if it fails. It takes every lease to exist.
func Writes(view View, txn *sdk.KeyTxn) []Write {
	_, writes, _ := Evaluate(view, txn, Options{NoResult: true})
	return writes
}

// HasPut reports whether one of the writes is a put.
func HasPut(writes []Write) bool {
	return slices.ContainsFunc(writes, func(w Write) bool { return w.Data != nil })
}

// Digest identifies the writes that validators have judged. With exact, it also covers the revisions of the deleted keys.
// The log has such digests, so the format cannot change. A client must not find two equal ones, or it could avoid a rule.
func Digest(view View, writes []Write, exact bool) string {
	d := NewDigester(exact)
	for w := NewCursor(view, writes); w.Next(); {
		d.Add(&w.Write)
	}
	return d.Sum()
}

// Digester computes a [Digest] from the writes of single keys.
type Digester struct {
	exact bool
	sum   hash.Hash
	head  []byte // a buffer
}

// NewDigester returns a digester without writes.
func NewDigester(exact bool) *Digester { return &Digester{exact: exact, sum: sha256.New()} }

// Add takes the next write.
func (d *Digester) Add(w *Write) {
	size, number := int64(len(w.Data)), w.Lease
	if w.Data == nil {
		size = -1
		if d.exact {
			number = w.Modified
		}
	}
	d.head = append(binary.AppendUvarint(d.head[:0], uint64(len(w.Key))), w.Key...)
	d.head = binary.AppendVarint(binary.AppendVarint(d.head, size), number)
	d.sum.Write(d.head)
	d.sum.Write(w.Data)
}

// Sum returns the digest of the writes so far.
func (d *Digester) Sum() string { return string(d.sum.Sum(nil)) }

// Wrote reports whether a transaction that had this result has written a key.
func Wrote(txn *sdk.KeyTxn, result *sdk.KeyResult) bool {
	branch := txn.Else
	if result.Held {
		branch = txn.Then
	}
	for i, step := range branch {
		if done := &result.Steps[i]; step.Kind == sdk.KeyPut || step.Kind == sdk.KeyDelete && done.Count > 0 ||
			step.Kind == sdk.KeyNested && Wrote(step.Txn, done.Txn) {
			return true
		}
	}
	return false
}
