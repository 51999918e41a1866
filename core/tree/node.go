package tree

import "github.com/grove-coordination/grove/sdk"

// node is one znode, all but what is of variable size and what few nodes have. There may be millions: it holds no
// pointer, so that the collector need not look at it. Mind the size: 48 bytes.
type node struct {
	czxid  int64
	ctime  int64
	acl    number // in aclTable
	parent number // of the root: itself
	prev   number // among the children of its parent
	next   number
	family number // 0 if it never had a child
	owner  number // of an ephemeral: in ownerTable, else 0
	record address
}

// view is a node together with what stands elsewhere, as it is at one moment. It may be kept.
type view struct {
	czxid     int64
	mzxid     int64
	ctime     int64
	mtime     int64
	version   int32
	aversion  int32
	name      string
	data      []byte
	acl       *aclList
	owner     int64
	creations int64
	pzxid     int64
	children  int64
	holder    int64         // the lease to which it is attached, or 0
	revisions sdk.Revisions // see counterTable
}

// stat is what clients are told of the node.
func (v *view) stat() sdk.Stat {
	return sdk.Stat{
		Czxid:          v.czxid,
		Mzxid:          v.mzxid,
		Ctime:          v.ctime,
		Mtime:          v.mtime,
		Version:        v.version,
		Cversion:       int32(2*v.creations - v.children),
		Aversion:       v.aversion,
		EphemeralOwner: v.owner,
		DataLength:     int32(len(v.data)),
		NumChildren:    int32(v.children),
		Pzxid:          v.pzxid,
	}
}

// next is the version after v: it wraps around at the end of 32 bits and leaves out -1, which means any version.
func next(v int32) int32 {
	if v++; v == sdk.AnyVersion {
		return 0
	}
	return v
}

// matches reports whether a write that expects some version may change a node that has this one.
func matches(expected, version int32) bool {
	return expected == sdk.AnyVersion || expected == version
}
