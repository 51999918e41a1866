package txn

import (
	"bytes"
	"fmt"

	"github.com/grove-coordination/grove/core/base/varint"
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
	if err := t.decode(&reader{Reader: varint.NewReader(b)}); err != nil {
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
	d.reader, *t = reader{Reader: varint.NewReader(b), identities: &d.identities, acl: &d.acl}, Txn{}
	return t.decode(&d.reader)
}

// decode reads a whole record into a Txn that is zero.
func (t *Txn) decode(r *reader) error {
	if v := r.Byte(); r.Err() == nil && v != version {
		return fmt.Errorf("%w: %d", ErrVersion, v)
	}
	t.Kind, t.Origin = Kind(r.Byte()), r.Text()
	t.read(r)
	if err := r.End(); err != nil {
		return fmt.Errorf("%w: %w", ErrFormat, err)
	}
	return nil
}

func (t *Txn) read(r *reader) {
	switch t.Kind {
	case Open:
		t.Request = r.Uvarint()
		t.readLogin(r)
	case Resume:
		t.Request = r.Uvarint()
		t.Session = int64(r.Fixed64())
		t.readLogin(r)
	case Write:
		t.readSession(r)
		t.readWrite(r)
	case Expire:
		t.readSession(r)
	case Sweep:
		t.Op.Path = r.Text()
	case Announce, Publish:
		t.Clients = r.Text()
	case Discard:
		t.Rules = r.Varint()
		t.Guards = readList(r, minGuard, readGuard)
		t.Op.Path = r.Text()
	case Raise:
		t.Level = r.Uvarint()
	case Compare, Restore:
	case Digest:
		t.Index, t.Sum = r.Uvarint(), r.Fixed64()
	case Renew:
		t.readSession(r)
		t.Password = r.Bytes()
	case Clock:
		t.Steady = r.Varint()
	case Continue:
		t.Above = r.Varint()
	case Migrate, Import, Follow:
		t.Foreign = readForeign(r, t.Kind)
	case Invite:
		t.Op.Members = readReshape(r)
	case Hold:
		t.Timeout = r.Varint()
	case Trim:
		t.Ceiling = r.Varint()
	case Reserve:
		t.Capacity, t.Ceiling = r.Varint(), r.Varint()
	case Claim:
		t.readSession(r)
		t.Identities = readList(r, minIdentity, readIdentity)
	case Admit:
		t.readSession(r)
		t.Identities = readList(r, minIdentity, readIdentity)
		t.Ceiling = r.Varint()
	case Lapse:
		t.Steady = r.Varint()
		t.Leases = readList(r, minLease, func(r *reader) Lease { return Lease{r.Varint(), r.Varint(), r.Varint()} })
	case Access:
		t.Request = r.Uvarint()
		t.Identities = readList(r, minIdentity, readIdentity)
		t.Access = r.Bytes()
	case Subscribe:
		t.Request = r.Uvarint()
		t.Command = r.Bytes()
	default:
		r.Fail("its kind %d is unknown", t.Kind)
	}
}

func (t *Txn) readLogin(r *reader) {
	t.Timeout = r.Varint()
	t.Password = r.Bytes()
}

func (t *Txn) readSession(r *reader) {
	t.Session = int64(r.Fixed64())
	t.Epoch = r.Uint32()
}

func (t *Txn) readWrite(r *reader) {
	t.Seq = r.Uvarint()
	t.Rules = r.Varint()
	t.Identities = r.identities.read(r, minIdentity, readIdentity)
	t.Guards = readList(r, minGuard, readGuard)
	note := readNote(r)
	t.Op = readOp(r)
	t.Op.Note = note
	if r.Err() == nil && !Carries(&t.Op) {
		r.Fail("an operation of kind %d has no record", t.Op.Kind)
	}
}

// readList reads a counted list of elements that take at least size bytes each.
func readList[T any](r *reader, size int, read func(*reader) T) []T {
	n := r.Count(size)
	if n == 0 {
		return nil
	}
	list := make([]T, 0, n)
	for len(list) < n && r.Err() == nil {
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
	from := r.Rest()
	if l != nil && len(l.encoded) > 0 && bytes.HasPrefix(from, l.encoded) {
		r.Take(uint64(len(l.encoded)))
		return l.list
	}
	list := readList(r, size, read)
	if l != nil && r.Err() == nil {
		l.encoded, l.list = from[:len(from)-len(r.Rest())], list
	}
	return list
}

func readIdentity(r *reader) sdk.Identity {
	return sdk.Identity{Scheme: r.Text(), ID: r.Text()}
}

func readACL(r *reader) sdk.ACL {
	return sdk.ACL{Perms: sdk.Perm(r.Int32()), Identity: readIdentity(r)}
}

func readGuard(r *reader) Guard {
	g := Guard{Kind: GuardKind(r.Byte()), Path: r.Text()}
	switch g.Kind {
	case GuardNode, GuardChildren, GuardBelow, GuardLeaseRoom:
		g.Zxid = r.Varint()
	case GuardAbsent, GuardPresent, GuardWrites, GuardKeys:
	default:
		r.Fail("a guard has the unknown kind %d", g.Kind)
	}
	return g
}

func readOp(r *reader) sdk.Op {
	op := sdk.Op{Kind: sdk.OpKind(r.Int32())}
	if !op.Kind.Writes() && !op.Kind.InMulti() {
		r.Fail("an operation has the unknown kind %d", op.Kind)
		return op
	}
	has := &op.Kind.Info().Request
	if has.Path {
		op.Path = r.Text()
	}
	if has.Data {
		op.Data = r.Data()
	}
	if has.ACL {
		op.ACL = r.acl.read(r, minACL, readACL)
	}
	if has.Mode {
		op.Mode = sdk.CreateMode(r.Int32())
	}
	if has.TTL {
		op.TTL = r.Varint()
	}
	if has.Version {
		op.Version = r.Int32()
	}
	if has.Ops {
		op.Ops = readList(r, minOp, readSubOp)
	}
	if has.Members {
		op.Members = readReshape(r)
	}
	if has.Sequence {
		op.Sequence = r.Varint()
	}
	if has.Zxid {
		op.Zxid = r.Varint()
	}
	if has.Lease {
		op.Lease = r.Varint()
	}
	if has.Parents {
		op.Parents = sdk.CreateMode(r.Int32())
	}
	if has.Revisions {
		op.Revisions = sdk.Revisions{Created: r.Varint(), Modified: r.Varint(), Writes: r.Varint()}
	}
	if has.Keys {
		op.Keys = readKeys(r)
	}
	if has.Limit {
		op.Limit = r.Int32()
	}
	if has.Stat {
		op.Stat = &sdk.Stat{
			Czxid: r.Varint(), Mzxid: r.Varint(), Ctime: r.Varint(), Mtime: r.Varint(), Version: r.Int32(), Cversion: r.Int32(),
			Aversion: r.Int32(), EphemeralOwner: r.Varint(), DataLength: r.Int32(), NumChildren: r.Int32(), Pzxid: r.Varint(),
		}
	}
	return op
}

func readReshape(r *reader) *sdk.Reshape {
	return &sdk.Reshape{Joining: r.Text(), Leaving: r.Text(), Members: r.Text(), Version: r.Varint()}
}

// readSubOp reads an op of a multi. The kind is looked at first, so that no depth of multis is ever followed.
func readSubOp(r *reader) sdk.Op {
	ahead := *r
	if kind := sdk.OpKind(ahead.Int32()); !kind.InMulti() {
		r.Fail("an operation of kind %d cannot be part of a multi", kind)
		return sdk.Op{}
	}
	return readOp(r)
}
