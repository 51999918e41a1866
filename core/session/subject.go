package session

import (
	"hash/crc32"
	"hash/maphash"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// subject identifies an operation by its path and its data, in a fixed size. ZooKeeper's libraries hide the xid, so this is
// all that a thread knows about its request.
type subject struct {
	path uint64
	data uint32 // the CRC-32, which the client computes too
}

var pathSeed = maphash.MakeSeed()

// hashPath ignores a final slash, which the root has, and the path of a sequential node may have.
func hashPath(path string) uint64 { return maphash.String(pathSeed, strings.TrimSuffix(path, "/")) }

// subjectOf returns the subject of a request. In a multi, the operation with the index is the subject.
func subjectOf(op *sdk.Op, index int) subject {
	if op.Kind == sdk.OpMulti && index >= 0 && index < len(op.Ops) {
		op = &op.Ops[index]
	}
	return subject{hashPath(op.Path), crc32.ChecksumIEEE(op.Data)}
}

// subjectsOf returns the subject of a reply's refusal, or else that of each of its warnings.
func subjectsOf(op *sdk.Op, result *sdk.Result) (list []subject) {
	if result.Refusal != nil {
		return []subject{subjectOf(op, result.Refusal.Op)}
	}
	for _, warning := range result.Warnings {
		list = append(list, subjectOf(op, warning.Op))
	}
	return list
}

// A selector reports whether a client asks about the request with this xid and these subjects.
type selector func(xid uint32, subjects []subject) bool

// selectorOf returns the selector of a path that ends with base/XID, or that is NODE + base/crc32-CHECKSUM. For other paths
// it returns nil.
func selectorOf(path, base string) selector {
	parent, name := sdk.SplitPath(path)
	node, isBelowBase := strings.CutSuffix(parent, base)
	if !isBelowBase {
		return nil
	}
	digits, isChecksum := strings.CutPrefix(name, "crc32-")
	number, err := strconv.ParseUint(digits, 10, 32)
	if err != nil {
		return nil
	}
	if !isChecksum {
		return func(xid uint32, _ []subject) bool { return xid == uint32(number) }
	}
	wanted := subject{hashPath(node), uint32(number)}
	return func(_ uint32, subjects []subject) bool { return slices.Contains(subjects, wanted) }
}
