package wire

import (
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// keepElements bounds what a reused op keeps of the room that a long list of a former request took.
const keepElements = 64

// AppendRequest appends the frame of op with its header. The error says that op, or one inside a multi, is of a kind
// that has no request; dst is then returned as it was.
func AppendRequest(dst []byte, xid int32, op *sdk.Op) ([]byte, error) {
	if op.HasIgnoredFields() || slices.ContainsFunc(op.Ops, func(part sdk.Op) bool { return part.HasIgnoredFields() }) {
		return dst, fmt.Errorf("put and deleteTree take no version and no time to live: %w", sdk.CodeBadArguments)
	}
	if !isRequest(op.Kind) {
		return dst, fmt.Errorf("request of kind %d: %w", op.Kind, sdk.CodeUnimplemented)
	}
	frame, at := begin(dst)
	frame = appendRequestHeader(frame, RequestHeader{Xid: xid, Kind: opcode(op.Kind), Note: op.Note})
	if !op.Kind.Info().Request.Ops {
		return finish(appendFields(frame, op), at), nil
	}
	frame, err := appendMulti(frame, op)
	if err != nil {
		return dst, err
	}
	return finish(frame, at), nil
}

// DecodeRequest reads the request behind a header of kind into op. What op held before is gone; the room of its lists
// is used again, so that exists, getData and setData do not allocate.
//
// The op's strings and data refer to the body: it may be used only for as long as the body stays as it is, which is
// what sdk.Session.Submit needs. Whatever the error is, it wraps the sdk.Code that the client gets:
// sdk.CodeMarshallingError for what does not fit its record, and for what no server lets a client do a code by kind
// alone: see refuse.
func DecodeRequest(kind sdk.OpKind, body []byte, op *sdk.Op) error {
	d := decoder{rest: body}
	return d.request(kind, op)
}

func (d *decoder) request(kind sdk.OpKind, op *sdk.Op) error {
	*op = sdk.Op{Kind: kind, ACL: reuse(op.ACL), Ops: reuse(op.Ops)}
	switch info := kind.Info(); {
	case !isRequest(kind), info.InMulti && !info.Writes, info.Keeper && !d.keeper:
		return refuse(kind)
	case info.Request.Ops:
		return d.multi(op)
	}
	d.fields(op)
	return d.requestErr(kind)
}

// opDeleteContainer is a kind that ZooKeeper knows and answers, and that no client may have done.
const opDeleteContainer sdk.OpKind = 20

// refuse is the answer to a kind that is not carried out, whatever its body: deleting containers is for the server
// alone, and everything else is unknown; so are the operations that only a multi may have.
func refuse(kind sdk.OpKind) error {
	code := sdk.CodeUnimplemented
	if kind == opDeleteContainer {
		code = sdk.CodeBadArguments
	}
	return fmt.Errorf("request of kind %d: %w", kind, code)
}

func (d *decoder) requestErr(kind sdk.OpKind) error {
	if d.bad {
		return fmt.Errorf("%v: %w", kind, sdk.CodeMarshallingError)
	}
	return nil
}

// reuse empties a list and keeps its room, unless that is large.
func reuse[T any](list []T) []T {
	if cap(list) > keepElements {
		return nil
	}
	return list[:0]
}
