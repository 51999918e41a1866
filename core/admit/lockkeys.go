package admit

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// lockName matches the last part of the key of a lock or an election: the ID of its lease. Release 0.5.0 adds a suffix.
var lockName = regexp.MustCompile(`^([1-9a-f][0-9a-f]{0,15})(?:-hold-[0-9a-f]{16})?$`)

// leasedNodes is implemented by KeyNodes that know the leases of their nodes.
type leasedNodes interface {
	// LeaseOf returns the lease to which a node is attached, or 0.
	LeaseOf(path string) int64
}

// labelMark is in the node name of a label: an empty key whose name says something about another key, such as its flags.
const labelMark = "%00label-"

// emptyIsValue reports whether rules take empty data of the operation's key for a value.
func (v *view) emptyIsValue(op *sdk.Op) bool {
	name := op.Path[strings.LastIndexByte(op.Path, '/')+1:]
	return !strings.Contains(name, labelMark) && !v.isLockKey(op)
}

// isLockKey reports whether an operation writes a key that is named after its own lease. The Lock and Election services and
// etcd's client libraries queue with these keys. A client cannot give a lock a value, so its empty value counts as no data.
//
// The lease of an existing key needs no guard: it decides only about an empty value that is stored already.
func (v *view) isLockKey(op *sdk.Op) bool {
	keepsLease := op.Lease == sdk.KeepLease || op.Lease == 0 && op.Data == nil
	if op.Lease <= 0 && !keepsLease || op.Mode.Sequential() {
		return false
	}
	_, name := sdk.SplitPath(op.Path)
	match := lockName.FindStringSubmatch(name)
	if match == nil {
		return false
	}
	lease := op.Lease
	if nodes, ok := v.keys.(leasedNodes); ok && keepsLease {
		lease = nodes.LeaseOf(op.Path)
	}
	return match[1] == strconv.FormatInt(lease, 16)
}
