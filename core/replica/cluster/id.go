package cluster

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
)

// ID tells clusters apart. Every node keeps it beside its log and sends it first on every connection to another node, so a
// node with the data or the address of another cluster is refused before it can do harm. 0 means no cluster yet.
type ID uint64

// String gives the id as logs and commands print it.
func (id ID) String() string { return fmt.Sprintf("%016x", uint64(id)) }

// NewID returns a random id for a single node, and the hash of a list of several members. The founders of a cluster agree
// on a RandomID that fits that hash.
func NewID(members []Member) ID {
	if len(members) < 2 {
		var random [8]byte
		_, _ = rand.Read(random[:]) // never fails
		return ID(binary.BigEndian.Uint64(random[:]) | 1)
	}
	sum := sha256.New()
	for _, m := range slices.SortedFunc(slices.Values(members), ByID) {
		fmt.Fprintf(sum, "%q %q\n", m.ID, m.Addr)
	}
	return ID(binary.BigEndian.Uint64(sum.Sum(nil)) | 1)
}

// The id of a cluster that several members found has 40 random bits, followed by the last 24 bits of the hash of their list.
// So every member can tell the first list from a wrong one, also a member that has joined later. A stored id can also be
// the whole hash.
const listBits ID = 1<<24 - 1

// RandomID returns an id for a new cluster whose member list has the given hash.
func RandomID(list ID) ID { return NewID(nil).WithList(list) }

// WithList returns an id that begins like this one, and fits the member list that has the given hash.
func (id ID) WithList(list ID) ID { return id&^listBits | list&listBits }

// Fits reports whether a cluster with this id has begun with the member list that has the given hash.
func (id ID) Fits(list ID) bool { return id != 0 && id&listBits == list&listBits }

// RestoredID returns the id of a restored folder. Members that restore the same backup, named by its checksum, compute the
// same id. They agree on a RandomID at their first start. A stored cluster can also have kept this id.
func RestoredID(members []Member, backup string) ID {
	if len(members) < 2 {
		return NewID(members)
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%v %s", NewID(members), backup))
	return ID(binary.BigEndian.Uint64(sum[:]) | 1)
}
