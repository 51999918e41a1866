package core

import (
	"time"

	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/sdk"
)

// KeyImporter builds the state of a new cluster that has only the keys of one counted subtree, and leases.
type KeyImporter = fsm.KeyImporter

// NewKeyImporter returns an empty state as of a zxid and a time, and the importer that fills it. The nodes of the subtree
// get the ACL.
func NewKeyImporter(root sdk.KeyRoot, acl []sdk.ACL, revision, zxid int64, at time.Time) (*Detached, *KeyImporter, error) {
	d := NewDetached()
	importer, err := fsm.NewKeyImporter(d.machine, root, acl, revision, zxid, at.UnixMilli())
	return d, importer, err
}
