package wire

import (
	"github.com/grove-coordination/grove/sdk"
)

// appendWatches appends relativeZxid and three lists of paths, and for setWatches2 two more, of the watches that stay.
func appendWatches(dst []byte, op *sdk.Op) []byte {
	w := op.Watches
	if w == nil {
		w = &sdk.Watches{}
	}
	dst = appendStrings(appendStrings(appendStrings(appendLong(dst, w.RelativeZxid), w.Data), w.Exist), w.Child)
	if op.Kind == sdk.OpSetWatches2 {
		dst = appendStrings(appendStrings(dst, w.Persistent), w.Recursive)
	}
	return dst
}

func (d *decoder) watches(kind sdk.OpKind) *sdk.Watches {
	w := &sdk.Watches{RelativeZxid: d.long(), Data: d.strings(), Exist: d.strings(), Child: d.strings()}
	if kind == sdk.OpSetWatches2 {
		w.Persistent, w.Recursive = d.strings(), d.strings()
	}
	return w
}

// appendWatchType appends the type of a watch. In an addWatch, 0 is sdk.WatchPersistent and 1 is sdk.WatchRecursive.
func appendWatchType(dst []byte, op *sdk.Op) []byte {
	if op.Kind == sdk.OpAddWatch {
		return appendInt(dst, int32(op.Type-sdk.WatchPersistent))
	}
	return appendInt(dst, int32(op.Type))
}

// watchType reads what appendWatchType appends, and refuses a type that the operation does not have.
func (d *decoder) watchType(kind sdk.OpKind) sdk.WatchType {
	read, lowest := sdk.WatchType(d.int()), sdk.WatchChildren
	if kind == sdk.OpAddWatch {
		read, lowest = read+sdk.WatchPersistent, sdk.WatchPersistent
	}
	if read < lowest || read > sdk.WatchRecursive {
		d.fail()
	}
	return read
}

// stateConnected is the only state a server puts into an event (KeeperState.SyncConnected).
const stateConnected = 3

// AppendEvent appends the frame of a watch event: a header with XidEvent and the zxid of what caused it, then type,
// state, path.
func AppendEvent(dst []byte, e *sdk.Event) []byte {
	dst, at := begin(dst)
	dst = appendReplyHeader(dst, XidEvent, e.Zxid, sdk.OK)
	dst = appendInt(dst, int32(e.Kind))
	dst = appendInt(dst, stateConnected)
	return finish(appendString(dst, e.Path), at)
}

// DecodeEvent reads the event behind header h. It keeps nothing of the body.
func DecodeEvent(h ReplyHeader, body []byte) (sdk.Event, error) {
	d := decoder{rest: body}
	kind := sdk.EventKind(d.int())
	d.int()
	d.own()
	return sdk.Event{Kind: kind, Path: d.string(), Zxid: h.Zxid}, d.err("event")
}
