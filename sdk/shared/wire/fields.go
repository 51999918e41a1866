package wire

import (
	"cmp"

	"github.com/grove-coordination/grove/sdk"
)

// isRequest reports whether a client can send the kind, alone or in a multi.
// A transaction on keys is only for frontends, because it reads whatever the ACLs say.
func isRequest(kind sdk.OpKind) bool {
	return kind.Info().Name != "" && kind != sdk.OpError && kind != sdk.OpKeys
}

// appendFields appends the record of a request that is no multi: the fields that the table of operations gives its kind.
func appendFields(dst []byte, op *sdk.Op) []byte {
	if op.Kind == sdk.OpGrantLease { // it alone has another order
		return appendACL(appendLong(appendLong(dst, op.Lease), op.TTL), op.ACL)
	}
	has := &op.Kind.Info().Request
	if has.Scheme {
		dst = appendString(appendInt(dst, 0), op.Scheme) // after a type that is always 0
	}
	if has.Path {
		dst = appendString(dst, op.Path)
	}
	if has.Data {
		dst = appendBuffer(dst, op.Data)
	}
	if has.ACL {
		dst = appendACL(dst, op.ACL)
	}
	if has.Mode {
		dst = appendInt(dst, int32(op.Mode))
	}
	if has.TTL {
		dst = appendLong(dst, op.TTL)
	}
	if has.Version {
		dst = appendInt(dst, op.Version)
	}
	if has.Type {
		dst = appendWatchType(dst, op)
	}
	if has.Sequence {
		dst = appendLong(dst, op.Sequence)
	}
	if has.Zxid {
		dst = appendLong(dst, op.Zxid)
	}
	if has.Revisions {
		dst = appendLong(appendLong(appendLong(dst, op.Revisions.Created), op.Revisions.Modified), op.Revisions.Writes)
	}
	if has.Page {
		dst = appendInt(appendString(dst, op.After), op.Limit)
	}
	if has.Watch {
		dst = appendBool(dst, op.Watch)
	}
	if has.Filter {
		dst = append(dst, byte(op.Filter))
	}
	if has.WithData {
		dst = appendBool(appendBool(dst, op.WithStats), op.WithData)
	}
	if has.Limit {
		dst = appendInt(dst, op.Limit)
	}
	if has.Stat {
		dst = appendStat(dst, cmp.Or(op.Stat, new(sdk.Stat)))
	}
	if has.Parents {
		dst = appendInt(dst, int32(op.Parents))
	}
	if has.Lease {
		dst = appendLong(dst, op.Lease)
	}
	if has.Watches {
		dst = appendWatches(dst, op)
	}
	if has.Members {
		dst = appendReconfig(dst, op.Members)
	}
	return dst
}

// fields reads what appendFields appends, into an op whose kind is set.
func (d *decoder) fields(op *sdk.Op) {
	if op.Kind == sdk.OpGrantLease {
		op.Lease, op.TTL, op.ACL = d.long(), d.long(), d.acl(op.ACL)
		return
	}
	has := &op.Kind.Info().Request
	if has.Scheme {
		d.int()
		op.Scheme = d.string()
	}
	if has.Path {
		op.Path = d.path(op.Kind)
	}
	if has.Data {
		op.Data = d.buffer()
	}
	if has.ACL {
		op.ACL = d.acl(op.ACL)
	}
	if has.Mode {
		op.Mode = sdk.CreateMode(d.int())
	}
	if has.TTL {
		op.TTL = d.long()
	}
	if has.Version {
		op.Version = d.int()
	}
	if has.Type {
		op.Type = d.watchType(op.Kind)
	}
	if has.Sequence {
		op.Sequence = d.long()
	}
	if has.Zxid {
		op.Zxid = d.long()
	}
	if has.Revisions {
		op.Revisions = sdk.Revisions{Created: d.long(), Modified: d.long(), Writes: d.long()}
	}
	if has.Page {
		op.After, op.Limit = d.string(), d.int()
	}
	if has.Watch {
		op.Watch = d.bool()
	}
	if has.Filter {
		op.Filter = sdk.ChildFilter(d.byte())
	}
	if has.WithData {
		op.WithStats, op.WithData = d.bool(), d.bool()
	}
	if has.Limit {
		op.Limit = d.limit()
	}
	if has.Stat {
		op.Stat = new(sdk.Stat)
		d.stat(op.Stat)
	}
	if has.Parents {
		op.Parents = sdk.CreateMode(d.int())
	}
	if has.Lease {
		op.Lease = d.long()
	}
	if has.Watches {
		op.Watches = d.watches(op.Kind)
	}
	if has.Members {
		op.Members = d.reconfig()
	}
}

// path reads the path of a request. It refuses a null path, except where ZooKeeper takes that for an empty one.
func (d *decoder) path(kind sdk.OpKind) string {
	switch kind {
	case sdk.OpSetData, sdk.OpSetACL, sdk.OpSync, sdk.OpGetEphemerals, sdk.OpRemoveWatches:
		return d.string()
	}
	return d.notNull()
}
