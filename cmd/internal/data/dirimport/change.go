package dirimport

import (
	"bytes"
	"cmp"
	"math"

	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/sdk"
)

// The values of Change.Do.
const (
	create  = "create"
	set     = "set"
	remove  = "delete"
	replace = "replace" // a file becomes a directory; a schema would refuse a set that empties the node
	setACL  = "acl"
	counter = "counter" // raises the number of the next sequential child
)

// Change describes what an import does to one node.
type Change struct {
	Do   string `json:"do"`
	Path string `json:"path"`
	File string `json:"file,omitempty"`
	From string `json:"from,omitempty"` // the original of a copied node
	Diff string `json:"diff,omitempty"` // only in a dry run

	Rule   string `json:"refusedBy,omitempty"`
	Reason string `json:"reason,omitempty"`
	Filled bool   `json:"filled,omitempty"` // a rule has added defaults to the data

	fixed []sdk.Op // the operations of a rewrite or a copy; nil in the import of a directory

	node   *pair
	data   []byte
	parent *Change // that creates the parent, or nil
	probed bool    // a trial of this directory alone has shown whether it needs data

	applied bool
	refusal error // of the server
}

// Name returns the file of the change, or the node if there is no file.
func (c *Change) Name() string { return cmp.Or(c.File, c.Path) }

// Explains reports whether a node is as the applied change has left it. live is nil for a missing node.
func (c *Change) Explains(live *subtree.Live) bool {
	if live == nil || c.Do == remove {
		return live == nil && c.Do == remove
	}
	return c.Filled || bytes.Equal(live.Data, c.data)
}

// EmptyIsValue returns the operation that follows a write of empty data, so that rules judge the data. See sdk.OpCheckBelow.
func EmptyIsValue(path string) sdk.Op {
	return sdk.Op{Kind: sdk.OpCheckBelow, Path: path, Zxid: math.MaxInt64}
}

// ops returns the operations of the change. It creates with a put, which copies even the hidden entries of the parent's ACL.
func (c *Change) ops() (ops []sdk.Op) {
	if c.fixed != nil {
		return c.fixed
	}
	if c.node.record != nil {
		return c.recordOps()
	}
	switch live := c.node.live; c.Do {
	case create:
		if c.parent == nil {
			ops = append(ops, sdk.Op{Kind: sdk.OpCheckAbsent, Path: c.Path})
		}
		ops = append(ops, sdk.Op{Kind: sdk.OpPut, Path: c.Path, Data: c.data})
	case set:
		ops = append(ops, sdk.Op{Kind: sdk.OpSetData, Path: c.Path, Data: c.data, Version: live.Stat.Version})
	case remove, replace:
		ops = append(ops, sdk.Op{Kind: sdk.OpDelete, Path: c.Path, Version: live.Stat.Version})
		if c.Do == replace {
			ops = append(ops, sdk.Op{Kind: sdk.OpPut, Path: c.Path, Data: c.data, ACL: live.ACL})
		}
	}
	if c.data != nil && len(c.data) == 0 {
		ops = append(ops, EmptyIsValue(c.Path))
	}
	return ops
}
