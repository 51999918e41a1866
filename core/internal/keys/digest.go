package keys

import (
	"crypto/sha256"
	"encoding/binary"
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
func Digest(writes []Write, exact bool) string {
	sum := sha256.New()
	var head []byte
	for i := range writes {
		w, size, number := &writes[i], int64(len(writes[i].Data)), writes[i].Lease
		if w.Data == nil {
			if size = -1; exact {
				number = w.Modified
			}
		}
		head = append(binary.AppendUvarint(head[:0], uint64(len(w.Key))), w.Key...)
		head = binary.AppendVarint(binary.AppendVarint(head, size), number)
		sum.Write(head)
		sum.Write(w.Data)
	}
	return string(sum.Sum(nil))
}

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
