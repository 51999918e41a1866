package guest

import (
	"unsafe"

	"github.com/grove-coordination/grove/sdk"
)

// This file has the imports that few validators need. The linker leaves out those that a validator does not call.

// hostListener passes the calls of sdk.Write.Warn and sdk.Write.Fill to the host.
type hostListener struct{}

var listener sdk.WriteListener = hostListener{}

// Warn implements sdk.WriteListener.
func (hostListener) Warn(op int, reason string) {
	hostWarn(uint32(op), unsafe.Pointer(unsafe.StringData(reason)), uint32(len(reason)))
}

// Fill implements sdk.WriteListener.
func (hostListener) Fill(op int, data []byte) {
	hostFill(uint32(op), unsafe.Pointer(unsafe.SliceData(data)), uint32(len(data)))
}

func params(_ *sdk.Write, op int) *sdk.Node {
	answer := fetch(func(_ unsafe.Pointer, _ uint32, into unsafe.Pointer, room uint32) uint32 {
		return hostParams(uint32(op), into, room)
	}, "")
	if len(answer) == 0 {
		return nil
	}
	return new(decodeNode(answer))
}

func after(write *sdk.Write) sdk.Tree {
	if write.Tree == nil {
		return nil
	}
	return afterTree{}
}

// afterTree asks the host for nodes as the write would leave them.
type afterTree struct{}

// Get implements sdk.Tree.
func (afterTree) Get(path string) sdk.Node { return decodeNode(fetch(hostGetAfter, path)) }

// Children implements sdk.Tree.
func (afterTree) Children(path string) []string {
	return decodeChildren(fetch(hostChildrenAfter, path))
}

//go:wasmimport grove warn
//go:noescape
func hostWarn(op uint32, text unsafe.Pointer, size uint32)

//go:wasmimport grove fill
//go:noescape
func hostFill(op uint32, data unsafe.Pointer, size uint32)

//go:wasmimport grove params
//go:noescape
func hostParams(op uint32, into unsafe.Pointer, room uint32) uint32

//go:wasmimport grove get_after
//go:noescape
func hostGetAfter(path unsafe.Pointer, size uint32, into unsafe.Pointer, room uint32) uint32

//go:wasmimport grove children_after
//go:noescape
func hostChildrenAfter(path unsafe.Pointer, size uint32, into unsafe.Pointer, room uint32) uint32
