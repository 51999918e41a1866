package txn

import (
	"bytes"
	"fmt"

	"github.com/grove-coordination/grove/sdk"
)

// The fewest bytes that one element of a list takes.
const (
	minIdentity = 2
	minGuard    = 2
	minLease    = 3
	minACL      = 3
	minOp       = 3 // of those in a multi
)

// Decode reads one record, which must be all of b. Strings, data and password alias b, which therefore must not change
// for as long as anything of the Txn is held; what is kept for long should be cloned, since it holds all of b. It
// allocates no more than in proportion to len(b). Empty lists come back as nil, data as nil or empty as it was.
// Errors wrap ErrFormat or ErrVersion.
func Decode(b []byte) (t Txn, err error) {
	if err := t.decode(&reader{left: b}); err != nil {
		return Txn{}, err
	}
	return t, nil
}

// Decoder reads a series of records with few allocations. Its zero value is ready, and one goroutine may use it at a time.
type Decoder struct {
	reader     reader
	identities lastList[sdk.Identity]
	acl        lastList[sdk.ACL]
}

// Decode reads a record into t as the function Decode does; after an error, t is of no use. The identities and ACLs of t
// may be shared with earlier and later records. So neither they nor b may ever be changed.
func (d *Decoder) Decode(b []byte, t *Txn) error {
	d.reader, *t = reader{left: b, identities: &d.identities, acl: &d.acl}, Txn{}
	return t.decode(&d.reader)
}

// decode reads a whole record into a Txn that is zero.
func (t *Txn) decode(r *reader) error {
	if v := r.byte(); r.err == nil && v != version {
		return fmt.Errorf("%w: %d", ErrVersion, v)
	}
	t.Kind, t.Origin = Kind(r.byte()), r.string()
	t.read(r)
	if len(r.left) != 0 {
		r.fail("it has %d bytes more than it needs", len(r.left))
	}
	return r.err
}

func (t *Txn) read(r *reader) {
	switch t.Kind {
	case Open:
		t.Request = r.uvarint()
		t.readLogin(r)
	case Resume:
		t.Request = r.uvarint()
		t.Session = int64(r.uint64())
		t.readLogin(r)
	case Write:
		t.readSession(r)
		t.readWrite(r)
	case Expire:
		t.readSession(r)
	case Sweep:
		t.Op.Path = r.string()
	case Announce:
		t.Clients = r.string()
	case Discard:
		t.Rules = r.varint()
		t.Guards = readList(r, minGuard, readGuard)
		t.Op.Path = r.string()
	case Raise:
		t.Level = r.uvarint()
	case Compare, Restore:
	case Digest:
		t.Index, t.Sum = r.uvarint(), r.uint64()
	case Renew:
		t.readSession(r)
		t.Password = r.bytes()
	case Clock:
		t.Steady = r.varint()
	case Continue:
		t.Above = r.varint()
	case Migrate, Import, Follow:
		t.Foreign = readForeign(r, t.Kind)
	case Invite:
		t.Op.Members = readReshape(r)
	case Hold:
		t.Timeout = r.varint()
	case Trim:
		t.Ceiling = r.varint()
	case Lapse:
		t.Steady = r.varint()
		t.Leases = readList(r, minLease, func(r *reader) Lease { return Lease{r.varint(), r.varint(), r.varint()} })
	case Access:
		t.Request = r.uvarint()
		t.Identities = readList(r, minIdentity, readIdentity)
		t.Access = r.bytes()
	default:
		r.fail("its kind %d is unknown", t.Kind)
	}
}

func (t *Txn) readLogin(r *reader) {
	t.Timeout = r.varint()
	t.Password = r.bytes()
}

func (t *Txn) readSession(r *reader) {
	t.Session = int64(r.uint64())
	t.Epoch = r.uint32()
}

func (t *Txn) readWrite(r *reader) {
	t.Seq = r.uvarint()
	t.Rules = r.varint()
	t.Identities = r.identities.read(r, minIdentity, readIdentity)
	t.Guards = readList(r, minGuard, readGuard)
	t.Op = readOp(r)
	if r.err == nil && !Carries(&t.Op) {
		r.fail("an operation of kind %d has no record", t.Op.Kind)
	}
}

// readList reads a counted list of elements that take at least size bytes each.
func readList[T any](r *reader, size int, read func(*reader) T) []T {
	n := r.count(size)
	if n == 0 {
		return nil
	}
	list := make([]T, 0, n)
	for len(list) < n && r.err == nil {
		list = append(list, read(r))
	}
	return list
}

// lastList is the list of a type that a Decoder has read last. Most records repeat the last identities and ACL.
type lastList[T any] struct {
	encoded []byte
	list    []T
}

// read is readList, but returns the last list if the next one is equal. A nil lastList remembers nothing.
func (l *lastList[T]) read(r *reader, size int, read func(*reader) T) []T {
	from := r.left
	if l != nil && len(l.encoded) > 0 && bytes.HasPrefix(from, l.encoded) {
		r.left = from[len(l.encoded):]
		return l.list
	}
	list := readList(r, size, read)
	if l != nil && r.err == nil {
		l.encoded, l.list = from[:len(from)-len(r.left)], list
	}
	return list
}

func readIdentity(r *reader) sdk.Identity {
	return sdk.Identity{Scheme: r.string(), ID: r.string()}
}

func readACL(r *reader) sdk.ACL {
	return sdk.ACL{Perms: sdk.Perm(r.int32()), Identity: readIdentity(r)}
}

func readGuard(r *reader) Guard {
	g := Guard{Kind: GuardKind(r.byte()), Path: r.string()}
	switch g.Kind {
	case GuardNode, GuardChildren, GuardBelow:
		g.Zxid = r.varint()
	case GuardAbsent, GuardPresent, GuardWrites, GuardKeys:
	default:
		r.fail("a guard has the unknown kind %d", g.Kind)
	}
	return g
}

func readOp(r *reader) sdk.Op {
	op := sdk.Op{Kind: sdk.OpKind(r.int32())}
	if !op.Kind.Writes() && !op.Kind.InMulti() {
		r.fail("an operation has the unknown kind %d", op.Kind)
		return op
	}
	has := &op.Kind.Info().Request
	if has.Path {
		op.Path = r.string()
	}
	if has.Data {
		op.Data = r.data()
	}
	if has.ACL {
		op.ACL = r.acl.read(r, minACL, readACL)
	}
	if has.Mode {
		op.Mode = sdk.CreateMode(r.int32())
	}
	if has.TTL {
		op.TTL = r.varint()
	}
	if has.Version {
		op.Version = r.int32()
	}
	if has.Ops {
		op.Ops = readList(r, minOp, readSubOp)
	}
	if has.Members {
		op.Members = readReshape(r)
	}
	if has.Sequence {
		op.Sequence = r.varint()
	}
	if has.Zxid {
		op.Zxid = r.varint()
	}
	if has.Lease {
		op.Lease = r.varint()
	}
	if has.Parents {
		op.Parents = sdk.CreateMode(r.int32())
	}
	if has.Revisions {
		op.Revisions = sdk.Revisions{Created: r.varint(), Modified: r.varint(), Writes: r.varint()}
	}
	if has.Keys {
		op.Keys = readKeys(r)
	}
	if has.Limit {
		op.Limit = r.int32()
	}
	if has.Stat {
		op.Stat = &sdk.Stat{
			Czxid: r.varint(), Mzxid: r.varint(), Ctime: r.varint(), Mtime: r.varint(), Version: r.int32(), Cversion: r.int32(),
			Aversion: r.int32(), EphemeralOwner: r.varint(), DataLength: r.int32(), NumChildren: r.int32(), Pzxid: r.varint(),
		}
	}
	return op
}

func readReshape(r *reader) *sdk.Reshape {
	return &sdk.Reshape{Joining: r.string(), Leaving: r.string(), Members: r.string(), Version: r.varint()}
}

// readSubOp reads an op of a multi. The kind is looked at first, so that no depth of multis is ever followed.
func readSubOp(r *reader) sdk.Op {
	ahead := *r
	if kind := sdk.OpKind(ahead.int32()); !kind.InMulti() {
		r.fail("an operation of kind %d cannot be part of a multi", kind)
		return sdk.Op{}
	}
	return readOp(r)
}
