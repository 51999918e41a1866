package rehearse

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/grove-coordination/grove/sdk"
)

// Transaction is a line of the change log as the admin address gives it.
type Transaction struct {
	Zxid    int64    `json:"zxid"`
	Time    int64    `json:"time"`
	Session int64    `json:"session"` // 0 for the server itself
	Changes []Change `json:"changes"`
}

// Change is what a transaction did to a node. Kind is created, changed, deleted or acl.
type Change struct {
	Kind    string `json:"kind"`
	Path    string `json:"path"`
	Data    []byte `json:"data"`
	Version int32  `json:"version"`
	Owner   int64  `json:"owner"`
}

// size returns about the bytes of memory that the transaction takes.
func (t *Transaction) size() (bytes int64) {
	for _, c := range t.Changes {
		bytes += int64(128 + len(c.Path) + len(c.Data))
	}
	return bytes
}

// ReadLog reads transactions until the end, and returns the newest that fit into a number of bytes, and how many it has left
// out. The error names the line that is no transaction.
func ReadLog(from io.Reader, room int64) (log []Transaction, omitted int, err error) {
	decoder := json.NewDecoder(from)
	for {
		var t Transaction
		switch err := decoder.Decode(&t); {
		case errors.Is(err, io.EOF):
			return log, omitted, nil
		case err != nil:
			return nil, 0, fmt.Errorf("line %d of the change log: %w", omitted+len(log)+1, err)
		}
		for log, room = append(log, t), room-t.size(); room < 0 && len(log) > 1; omitted++ {
			room += log[0].size()
			log[0], log = Transaction{}, log[1:]
		}
	}
}

// op is the operation that has this effect, and nil for an effect of a kind that is not known.
func (c *Change) op() *sdk.Op {
	op := &sdk.Op{Path: c.Path, Data: c.Data, Version: sdk.AnyVersion}
	if c.Data != nil && len(c.Data) == 0 && c.Kind != sdk.Deleted.String() {
		op.Lease = sdk.KeepLease // the key may belong to a lock: see stage.LeaseOf
	}
	switch c.Kind {
	case sdk.Created.String():
		op.Kind = sdk.OpCreate
		if c.Owner > 0 {
			op.Mode = sdk.ModeEphemeral
		}
	case sdk.Changed.String():
		op.Kind = sdk.OpSetData
	case sdk.Deleted.String():
		op.Kind = sdk.OpDelete
	case sdk.ACLChanged.String():
		op.Kind = sdk.OpSetACL
	default:
		return nil
	}
	return op
}

// write is the operation, or the multi, that a transaction was.
func (t *Transaction) write() *sdk.Op {
	var ops []sdk.Op
	for i := range t.Changes {
		if op := t.Changes[i].op(); op != nil {
			ops = append(ops, *op)
		}
	}
	switch len(ops) {
	case 0:
		return nil
	case 1:
		return &ops[0]
	}
	return &sdk.Op{Kind: sdk.OpMulti, Ops: ops}
}
