package wire

import (
	"fmt"

	"github.com/grove-coordination/grove/sdk"
)

// noError fills the err field of a MultiHeader that has nothing to say.
const noError = -1

// multiHeader stands in front of each operation and each result of a multi, and closes it.
type multiHeader struct {
	kind sdk.OpKind
	done bool
	code sdk.Code
}

func appendMultiHeader(dst []byte, h multiHeader) []byte {
	return appendInt(appendBool(appendInt(dst, int32(h.kind)), h.done), int32(h.code))
}

func appendMultiEnd(dst []byte) []byte {
	return appendMultiHeader(dst, multiHeader{kind: sdk.OpError, done: true, code: noError})
}

func (d *decoder) multiHeader() multiHeader {
	return multiHeader{kind: sdk.OpKind(d.int()), done: d.bool(), code: sdk.Code(d.int())}
}

func appendMulti(dst []byte, op *sdk.Op) ([]byte, error) {
	for i := range op.Ops {
		inner := &op.Ops[i]
		if !holds(op.Kind, inner.Kind) {
			return nil, fmt.Errorf("operation %d of a %v, of kind %d: %w", i, op.Kind, inner.Kind, sdk.CodeUnimplemented)
		}
		dst = appendFields(appendMultiHeader(dst, multiHeader{kind: inner.Kind, code: noError}), inner)
	}
	return appendMultiEnd(dst), nil
}

// holds reports whether a multi or a multiRead may hold an operation of a kind.
func holds(outer, kind sdk.OpKind) bool {
	switch outer {
	case sdk.OpMulti:
		return kind.Info().InMulti
	case sdk.OpKeeperMultiRead:
		return kind.Info().InKeeperMultiRead
	}
	return kind.Info().InMultiRead
}

// maxParts limits the operations of a multi, each of which takes far more memory than its bytes. 8 MiB hold fewer.
const maxParts = 600_000

// multi reads the operations of a multi or a multiRead until the closing header.
func (d *decoder) multi(op *sdk.Op) error {
	for {
		h := d.multiHeader()
		if d.bad || h.done {
			return d.requestErr(op.Kind)
		}
		if op.Kind == sdk.OpKeeperMultiRead && len(op.Ops) == sdk.MaxKeeperReadNodes { // its frame may be very long
			return fmt.Errorf("a multiRead of more than %d reads: %w", len(op.Ops), sdk.CodeMarshallingError)
		}
		if op.Kind != sdk.OpKeeperMultiRead && len(op.Ops) == maxParts {
			return fmt.Errorf("a %v has more than %d operations: %w", op.Kind, maxParts, sdk.CodeBadArguments)
		}
		inner := nextOp(&op.Ops)
		*inner = sdk.Op{Kind: h.kind, ACL: reuse(inner.ACL)}
		if !d.inMulti(op.Kind, inner) {
			return fmt.Errorf("operation %d of a %v, of kind %d: %w", len(op.Ops)-1, op.Kind, h.kind, sdk.CodeMarshallingError)
		}
		if d.bad {
			return d.requestErr(op.Kind)
		}
	}
}

// inMulti reads one operation, and reports whether it is one that may be there. As ZooKeeper does, it refuses flags that no
// create has already here, and not as the outcome of one operation.
func (d *decoder) inMulti(outer sdk.OpKind, op *sdk.Op) bool {
	if !holds(outer, op.Kind) || op.Kind.Info().Keeper && !d.keeper {
		return false
	}
	d.fields(op)
	return op.Kind == sdk.OpCreateTTL || op.Mode >= 0 && op.Mode <= sdk.ModeContainer
}

// nextOp makes the list one longer. The op it returns may be one of a former request: the room of its lists is good.
func nextOp(ops *[]sdk.Op) *sdk.Op {
	if n := len(*ops); n < cap(*ops) {
		*ops = (*ops)[:n+1]
	} else {
		*ops = append(*ops, sdk.Op{})
	}
	return &(*ops)[len(*ops)-1]
}

// resultKind is the type that stands in front of a result. There is none for containers and nodes with a TTL: they answer
// as create2.
func resultKind(kind sdk.OpKind) sdk.OpKind {
	if kind == sdk.OpCreateContainer || kind == sdk.OpCreateTTL {
		return sdk.OpCreate2
	}
	return kind
}

func appendMultiResult(dst []byte, results []sdk.OpResult) []byte {
	for i := range results {
		r := &results[i]
		kind := resultKind(r.Kind)
		dst = appendMultiHeader(dst, multiHeader{kind: kind, code: r.Code})
		if kind == sdk.OpError {
			dst = appendInt(dst, int32(r.Code))
		} else if r.Code != sdk.OK { // in Keeper's multiRead, an error has no body
			continue
		}
		dst = appendResult(dst, kind, &sdk.Result{Path: r.Path, Data: r.Data, Children: r.Children, Stat: r.Stat, Details: r.Details})
	}
	return appendMultiEnd(dst)
}

// multiResult reads results until the closing header. A container or a node with a TTL reads as create2: the kind that was
// asked is not in the reply. ZooKeeper before 3.7.2 and 3.8.2 answers a create2 as a create, without a Stat.
func (d *decoder) multiResult(outer sdk.OpKind) (results []sdk.OpResult) {
	for {
		h := d.multiHeader()
		if d.bad || h.done {
			return results
		}
		var r sdk.Result
		switch info := h.kind.Info(); {
		case h.kind == sdk.OpError:
			h.code = sdk.Code(d.int())
		case info.InKeeperMultiRead && outer == sdk.OpKeeperMultiRead:
			if h.code == sdk.OK {
				d.result(h.kind, &r)
			}
		case info.InMultiRead, info.InMulti && resultKind(h.kind) == h.kind:
			d.result(h.kind, &r)
		default:
			d.fail()
		}
		results = append(results, sdk.OpResult{
			Kind: h.kind, Code: h.code, Path: r.Path, Data: r.Data, Children: r.Children, Stat: r.Stat, Details: r.Details,
		})
	}
}
