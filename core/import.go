package core

import (
	"io"
	"time"

	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// Imported is the state of a new cluster that takes over the data of a ZooKeeper server from its files. Its sessions
// keep their passwords, and new sessions get such passwords too, until the operator gives up the way back.
type Imported struct {
	*Detached
	importer *fsm.Importer
}

// NewImported begins with a copy that contains all transactions up to a zxid, and perhaps parts of later ones.
func NewImported(zxid int64) *Imported {
	d := NewDetached()
	return &Imported{d, fsm.NewImporter(d.machine, zxid)}
}

// Session adds a session of the copy.
func (i *Imported) Session(s txn.ForeignSession) error {
	i.importer.AddSession(s)
	return nil
}

// Node adds a node of the copy, after its parent. If it has no ACL, a transaction must give it one.
func (i *Imported) Node(f *txn.ForeignNode) error { return i.importer.AddNode(f) }

// Transaction applies a transaction after the copy.
func (i *Imported) Transaction(t *txn.Followed) error {
	i.importer.Apply(t)
	return nil
}

// CheckOrder returns an error if the next transaction shows that earlier ones are missing. It may be wrong about a
// transaction from the time at which the copy was written.
func (i *Imported) CheckOrder(t *txn.Followed) error { return i.importer.CheckOrder(t) }

// DeleteOrphans deletes the ephemeral nodes whose session does not exist after the last transaction, and returns their
// paths. WriteTo deletes them too.
func (i *Imported) DeleteOrphans() []string { return i.importer.DeleteOrphans() }

// CloseWayBack gives new sessions random passwords, for data that does not come from ZooKeeper.
func (i *Imported) CloseWayBack() { i.importer.Phase = fsm.PhaseClosed }

// WriteTo writes the state as a snapshot, with which a cluster begins. It is the same on every machine.
func (i *Imported) WriteTo(w io.Writer) (int64, error) {
	if err := i.importer.Finish(); err != nil {
		return 0, err
	}
	return i.Detached.WriteTo(w)
}

// KeyImporter builds the state of a new cluster that has only the keys of one counted subtree, and leases.
type KeyImporter = fsm.KeyImporter

// NewKeyImporter returns an empty state as of a zxid and a time, and the importer that fills it. The nodes of the subtree
// get the ACL.
func NewKeyImporter(root sdk.KeyRoot, acl []sdk.ACL, revision, zxid int64, at time.Time) (*Detached, *KeyImporter, error) {
	d := NewDetached()
	importer, err := fsm.NewKeyImporter(d.machine, root, acl, revision, zxid, at.UnixMilli())
	return d, importer, err
}
