package wire

import (
	"fmt"

	"github.com/grove-coordination/grove/sdk"
)

// appendExtension appends the request of an operation that only Grove has.
func appendExtension(dst []byte, op *sdk.Op) []byte {
	switch op.Kind {
	case sdk.OpGrantLease:
		return appendACL(appendLong(appendLong(dst, op.Lease), op.TTL), op.ACL)
	case sdk.OpRenewLease, sdk.OpRevokeLease, sdk.OpGetLease:
		return appendLong(dst, op.Lease)
	case sdk.OpPut:
		return appendLong(appendInt(appendCreate(dst, op), int32(op.Parents)), op.Lease)
	}
	switch dst = appendString(dst, op.Path); op.Kind {
	case sdk.OpRaiseSequence:
		return appendLong(dst, op.Sequence)
	case sdk.OpCheckZxid, sdk.OpCheckBelow:
		return appendLong(dst, op.Zxid)
	case sdk.OpCheckRevision, sdk.OpSetRevision:
		return appendLong(appendLong(appendLong(dst, op.Revisions.Created), op.Revisions.Modified), op.Revisions.Writes)
	case sdk.OpListChildren:
		return appendBool(appendInt(appendString(dst, op.After), op.Limit), op.Watch)
	}
	return dst
}

// extension reads what appendExtension appends, into an op whose kind is set.
func (d *decoder) extension(op *sdk.Op) {
	switch op.Kind {
	case sdk.OpGrantLease:
		op.Lease, op.TTL, op.ACL = d.long(), d.long(), d.acl(op.ACL)
		return
	case sdk.OpRenewLease, sdk.OpRevokeLease, sdk.OpGetLease:
		op.Lease = d.long()
		return
	case sdk.OpPut:
		d.create(op)
		op.Parents, op.Lease = sdk.CreateMode(d.int()), d.long()
		return
	}
	switch op.Path = d.notNull(); op.Kind {
	case sdk.OpRaiseSequence:
		op.Sequence = d.long()
	case sdk.OpCheckZxid, sdk.OpCheckBelow:
		op.Zxid = d.long()
	case sdk.OpCheckRevision, sdk.OpSetRevision:
		op.Revisions = sdk.Revisions{Created: d.long(), Modified: d.long(), Writes: d.long()}
	case sdk.OpListChildren:
		op.After, op.Limit, op.Watch = d.string(), d.int(), d.bool()
	}
}

// appendExtensionResult appends the body of the reply to an operation that only Grove has.
func appendExtensionResult(dst []byte, kind sdk.OpKind, r *sdk.Result) []byte {
	switch kind {
	case sdk.OpGetNode:
		return appendAttributes(appendStat(appendACL(appendBuffer(dst, r.Data), r.ACL), &r.Stat), r.Attributes)
	case sdk.OpPut:
		return appendStat(appendString(dst, r.Path), &r.Stat)
	case sdk.OpGrantLease, sdk.OpRenewLease, sdk.OpGetLease:
		return appendAttributes(appendStat(appendStrings(dst, r.Children), &r.Stat), r.Attributes)
	case sdk.OpListChildren:
		dst = appendInt(appendInt(appendStat(dst, &r.Stat), r.Count), int32(len(r.Multi)))
		for i := range r.Multi {
			child := &r.Multi[i]
			dst = appendStat(appendBuffer(appendString(appendInt(dst, int32(child.Code)), child.Path), child.Data), &child.Stat)
		}
	}
	return dst
}

// extensionResult reads what appendExtensionResult appends.
func (d *decoder) extensionResult(kind sdk.OpKind, r *sdk.Result) {
	switch kind {
	case sdk.OpGetNode:
		r.Data, r.ACL = d.buffer(), d.acl(nil)
		d.stat(&r.Stat)
		r.Attributes = d.attributes()
	case sdk.OpPut:
		r.Path = d.string()
		d.stat(&r.Stat)
	case sdk.OpGrantLease, sdk.OpRenewLease, sdk.OpGetLease:
		r.Children = d.strings()
		d.stat(&r.Stat)
		r.Attributes = d.attributes()
	case sdk.OpListChildren:
		d.stat(&r.Stat)
		r.Count = d.int()
		for left := d.int(); left > 0 && !d.bad; left-- {
			child := sdk.OpResult{Kind: sdk.OpGetData, Code: sdk.Code(d.int()), Path: d.string(), Data: d.buffer()}
			d.stat(&child.Stat)
			r.Multi = append(r.Multi, child)
		}
	}
}

func appendAttributes(dst []byte, a *sdk.Attributes) []byte {
	if a == nil {
		a = new(sdk.Attributes)
	}
	return appendBool(appendLong(appendLong(appendLong(appendLong(dst, a.Sequence), a.TTL), a.Lease), a.Revision), a.Container)
}

func (d *decoder) attributes() *sdk.Attributes {
	return &sdk.Attributes{Sequence: d.long(), TTL: d.long(), Lease: d.long(), Revision: d.long(), Container: d.bool()}
}

// extension returns the request of an operation that only Grove has, in words.
func (w *words) extension(op *sdk.Op) string {
	switch op.Kind {
	case sdk.OpGrantLease:
		return fmt.Sprintf(" lease=%d ttl=%d acl=%s", op.Lease, op.TTL, w.acl(op.ACL))
	case sdk.OpRenewLease, sdk.OpRevokeLease, sdk.OpGetLease:
		return fmt.Sprintf(" lease=%d", op.Lease)
	case sdk.OpPut:
		return fmt.Sprintf(" %s data=%s acl=%s flags=%d lease=%d", word(op.Path), w.data(op.Data), w.acl(op.ACL), op.Mode, op.Lease)
	case sdk.OpRaiseSequence:
		return fmt.Sprintf(" %s sequence=%d", word(op.Path), op.Sequence)
	case sdk.OpCheckZxid, sdk.OpCheckBelow:
		return fmt.Sprintf(" %s zxid=%s", word(op.Path), w.zxid(op.Zxid))
	case sdk.OpCheckRevision, sdk.OpSetRevision:
		return fmt.Sprintf(" %s %+v", word(op.Path), op.Revisions)
	case sdk.OpListChildren:
		return fmt.Sprintf(" %s after=%s limit=%d watch=%t", word(op.Path), word(op.After), op.Limit, op.Watch)
	}
	return " " + word(op.Path)
}

// extensionResult returns the reply to such an operation in words.
func (w *words) extensionResult(kind sdk.OpKind, r *sdk.Result) string {
	switch kind {
	case sdk.OpGetNode:
		return fmt.Sprintf(" data=%s acl=%s %s %+v", w.data(r.Data), w.acl(r.ACL), w.stat(&r.Stat), r.Attributes)
	case sdk.OpPut:
		return fmt.Sprintf(" %s %s", word(r.Path), w.stat(&r.Stat))
	case sdk.OpGrantLease, sdk.OpRenewLease, sdk.OpGetLease:
		return fmt.Sprintf(" %+v %q", r.Attributes, r.Children)
	case sdk.OpListChildren:
		return fmt.Sprintf(" children=%d more=%d", len(r.Multi), r.Count)
	}
	return ""
}
