package txn

import (
	"encoding/binary"
	"fmt"

	"github.com/grove-coordination/grove/core/base/bulk"
	"github.com/grove-coordination/grove/sdk"
)

const version = 1 // the first byte of every record

// Append appends the record of t to dst and returns the longer slice; it does not allocate when dst has room. It keeps
// nothing of t. It panics on a kind that does not exist and on an op that Carries denies: such a record would stop every
// node that reads it.
func Append(dst []byte, t *Txn) []byte {
	dst = append(dst, version, byte(t.Kind))
	dst = appendString(dst, t.Origin)
	switch t.Kind {
	case Open:
		dst = binary.AppendUvarint(dst, t.Request)
		return appendLogin(dst, t)
	case Resume:
		dst = binary.AppendUvarint(dst, t.Request)
		dst = binary.BigEndian.AppendUint64(dst, uint64(t.Session))
		return appendLogin(dst, t)
	case Write:
		return appendWrite(appendSession(dst, t), t)
	case Expire:
		return appendSession(dst, t)
	case Sweep:
		return appendString(dst, t.Op.Path)
	case Announce, Publish:
		return appendString(dst, t.Clients)
	case Discard:
		dst = binary.AppendVarint(dst, t.Rules)
		return appendString(appendGuards(dst, t.Guards), t.Op.Path)
	case Raise:
		return binary.AppendUvarint(dst, t.Level)
	case Compare, Restore:
		return dst
	case Digest:
		return binary.BigEndian.AppendUint64(binary.AppendUvarint(dst, t.Index), t.Sum)
	case Renew:
		return appendString(appendSession(dst, t), t.Password)
	case Clock:
		return binary.AppendVarint(dst, t.Steady)
	case Continue:
		return binary.AppendVarint(dst, t.Above)
	case Migrate, Import, Follow:
		return appendForeign(dst, t.Kind, t.Foreign)
	case Invite:
		return appendReshape(dst, t.Op.Members)
	case Hold:
		return binary.AppendVarint(dst, t.Timeout)
	case Trim:
		return binary.AppendVarint(dst, t.Ceiling)
	case Reserve:
		return binary.AppendVarint(binary.AppendVarint(dst, t.Capacity), t.Ceiling)
	case Claim:
		return appendIdentities(appendSession(dst, t), t.Identities)
	case Admit:
		return binary.AppendVarint(appendIdentities(appendSession(dst, t), t.Identities), t.Ceiling)
	case Lapse:
		dst = binary.AppendUvarint(binary.AppendVarint(dst, t.Steady), uint64(len(t.Leases)))
		for _, l := range t.Leases {
			dst = binary.AppendVarint(binary.AppendVarint(binary.AppendVarint(dst, l.ID), l.Mzxid), l.End)
		}
		return dst
	case Access:
		return appendString(appendIdentities(binary.AppendUvarint(dst, t.Request), t.Identities), t.Access)
	case Subscribe:
		return appendString(binary.AppendUvarint(dst, t.Request), t.Command)
	}
	panic(fmt.Sprintf("txn: append: unknown kind %d", t.Kind))
}

func appendLogin(dst []byte, t *Txn) []byte {
	dst = binary.AppendVarint(dst, t.Timeout)
	return appendString(dst, t.Password)
}

func appendSession(dst []byte, t *Txn) []byte {
	dst = binary.BigEndian.AppendUint64(dst, uint64(t.Session))
	return binary.AppendUvarint(dst, uint64(t.Epoch))
}

func appendWrite(dst []byte, t *Txn) []byte {
	if !Carries(&t.Op) {
		panic(fmt.Sprintf("txn: append: op %d %v has no record", t.Op.Kind, t.Op.Kind))
	}
	dst = binary.AppendUvarint(dst, t.Seq)
	dst = binary.AppendVarint(dst, t.Rules)
	dst = appendGuards(appendIdentities(dst, t.Identities), t.Guards)
	return appendOp(appendNote(dst, t.Op.Note), &t.Op)
}

func appendIdentities(dst []byte, who []sdk.Identity) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(who)))
	for i := range who {
		dst = appendIdentity(dst, &who[i])
	}
	return dst
}

func appendGuards(dst []byte, guards []Guard) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(guards)))
	for i := range guards {
		dst = appendGuard(dst, &guards[i])
	}
	return dst
}

func appendIdentity(dst []byte, id *sdk.Identity) []byte {
	return appendString(appendString(dst, id.Scheme), id.ID)
}

func appendGuard(dst []byte, g *Guard) []byte {
	dst = appendString(append(dst, byte(g.Kind)), g.Path)
	switch g.Kind {
	case GuardNode, GuardChildren, GuardBelow, GuardLeaseRoom:
		return binary.AppendVarint(dst, g.Zxid)
	case GuardAbsent, GuardPresent, GuardWrites, GuardKeys:
		return dst
	}
	panic(fmt.Sprintf("txn: append: unknown kind of guard %d", g.Kind))
}

func appendOp(dst []byte, op *sdk.Op) []byte {
	dst = binary.AppendVarint(dst, int64(op.Kind))
	has := &op.Kind.Info().Request
	if has.Path {
		dst = appendString(dst, op.Path)
	}
	if has.Data {
		dst = appendData(dst, op.Data)
	}
	if has.ACL {
		dst = appendACL(dst, op.ACL)
	}
	if has.Mode {
		dst = binary.AppendVarint(dst, int64(op.Mode))
	}
	if has.TTL {
		dst = binary.AppendVarint(dst, op.TTL)
	}
	if has.Version {
		dst = binary.AppendVarint(dst, int64(op.Version))
	}
	if has.Ops {
		dst = appendOps(dst, op.Ops)
	}
	if has.Members {
		dst = appendReshape(dst, op.Members)
	}
	if has.Sequence {
		dst = binary.AppendVarint(dst, op.Sequence)
	}
	if has.Zxid {
		dst = binary.AppendVarint(dst, op.Zxid)
	}
	if has.Lease {
		dst = binary.AppendVarint(dst, op.Lease)
	}
	if has.Parents {
		dst = binary.AppendVarint(dst, int64(op.Parents))
	}
	if has.Revisions {
		r := op.Revisions
		dst = binary.AppendVarint(binary.AppendVarint(binary.AppendVarint(dst, r.Created), r.Modified), r.Writes)
	}
	if has.Keys {
		dst = appendKeys(dst, op.Keys)
	}
	if has.Limit {
		dst = binary.AppendVarint(dst, int64(op.Limit))
	}
	if has.Stat {
		dst = appendStat(dst, op.Stat)
	}
	return dst
}

func appendStat(dst []byte, s *sdk.Stat) []byte {
	for _, field := range [...]int64{
		s.Czxid, s.Mzxid, s.Ctime, s.Mtime, int64(s.Version), int64(s.Cversion), int64(s.Aversion),
		s.EphemeralOwner, int64(s.DataLength), int64(s.NumChildren), s.Pzxid,
	} {
		dst = binary.AppendVarint(dst, field)
	}
	return dst
}

func appendReshape(dst []byte, change *sdk.Reshape) []byte {
	dst = appendString(dst, change.Joining)
	dst = appendString(dst, change.Leaving)
	dst = appendString(dst, change.Members)
	return binary.AppendVarint(dst, change.Version)
}

func appendOps(dst []byte, ops []sdk.Op) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(ops)))
	for i := range ops {
		dst = appendOp(dst, &ops[i])
	}
	return dst
}

func appendACL(dst []byte, acl []sdk.ACL) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(acl)))
	for i := range acl {
		dst = binary.AppendVarint(dst, int64(acl[i].Perms))
		dst = appendIdentity(dst, &acl[i].Identity)
	}
	return dst
}

func appendData(dst, data []byte) []byte {
	if data == nil {
		return append(dst, 0)
	}
	dst = binary.AppendUvarint(dst, uint64(len(data))+1)
	return bulk.Append(dst, data)
}

func appendString[T string | []byte](dst []byte, s T) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(s)))
	return append(dst, s...)
}
