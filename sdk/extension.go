package sdk

// The operations that only Grove has. Those that write or check need feature level 3, and get CodeUnimplemented below it.
// ZooKeeper answers all of them so, and closes the connection. Their numbers are far from those of
// ZooKeeper, which may need the next ones.
const (
	// OpGetNode reads the Data, ACL, Stat and Attributes of the node at Path at once.
	OpGetNode OpKind = 1001

	// OpRaiseSequence, only in a multi, raises the counter of sequential children at Path to Sequence. It needs the
	// permission to create there. A counter that is higher stays.
	OpRaiseSequence OpKind = 1002

	// OpPut sets the Data of the node at Path, or creates the node and its missing parents. The result has its Path and
	// Stat; Stat.Version is 0 if the node is new. It may be part of a multi.
	//
	// The new nodes get ACL, or without one the ACL of their parent; an existing node keeps its ACL. Mode is
	// ModePersistent, or ModePersistentSequential, which always creates a node. Parents is the mode of new parents,
	// ModePersistent or ModeContainer; they have no data.
	//
	// The node is attached to Lease: 0 for none, which detaches it, or KeepLease. Attaching needs the permission to write
	// to the lease, and CodeNoLease says that it has ended. Changing the lease of an existing node needs the permission to
	// delete the node. Validators and ACLs see the creates or the set that result from a put.
	OpPut OpKind = 1003

	// OpDeleteTree deletes the node at Path and all below it in one transaction, or nothing. It may be part of a multi.
	// Validators and ACLs see each delete. Above MaxTransactionNodes it fails with CodeTooLarge.
	OpDeleteTree OpKind = 1004

	// OpListChildren reads a page of the children of Path in the order of their names, after the name or path After.
	// Result.Multi has the Path, Stat and Data of each, or the Path and CodeNoAuth for one that the client may not read.
	// Result.Count is the number of children after the page, and Result.Stat that of the parent. A page has at most Limit
	// children, or MaxPage if that is 0 or more, and ends early after MaxPageBytes. Watch leaves a watch for the children.
	OpListChildren OpKind = 1005

	// OpCheckZxid, only in a multi, fails with CodeBadVersion unless the Mzxid of the node at Path is Zxid. Unlike a
	// version, an Mzxid does not repeat after a delete and a create.
	OpCheckZxid OpKind = 1006

	// OpCheckAbsent, only in a multi, fails with CodeNodeExists if there is a node at Path.
	OpCheckAbsent OpKind = 1007

	// OpCheckBelow, only in a multi, fails with CodeBadVersion if a node below Path was created, set or deleted after Zxid,
	// or if the node at Path was created after it. Above MaxTransactionNodes it fails with CodeTooLarge.
	//
	// With the Zxid math.MaxInt64, directly after a write of empty data to Path, it makes rules judge that data as a value,
	// like that of an etcd key. Otherwise rules take a new empty node for a parent.
	OpCheckBelow OpKind = 1008

	// OpGrantLease creates a lease, which belongs to no session. It ends when it was not renewed for TTL milliseconds, from
	// MinLeaseTTL to MaxLeaseTTL. Its nodes are then deleted in one transaction; one that has other children only loses its
	// data. Lease is the id to give it, or 0 for a new one. Whom ACL allows to write may use the lease; without an ACL that
	// is the client's logins, or everybody if it has none. Result.Attributes has the Lease and the TTL.
	OpGrantLease OpKind = 1009

	// OpRenewLease restarts the time of Lease, at any member. The lease lasts at least Result.Attributes.TTL from the moment
	// at which the client sent the request. It fails with CodeNoLease if the lease has ended. From feature level 4 on it
	// usually changes no node, and takes no zxid.
	OpRenewLease OpKind = 1010

	// OpRevokeLease ends Lease now.
	OpRevokeLease OpKind = 1011

	// OpGetLease reads Lease: Result.Attributes has its TTL, Result.Stat.Mtime its last renewal, and Result.Children the
	// paths of its nodes in ascending order. From feature level 4 on the member asks the leader, and the lease ends at Mtime
	// plus TTL by the member's clock; so an election moves Mtime too. Two hints may save work: a negative Limit says that the
	// paths are not needed, and the Version AnyVersion that Mtime is not.
	OpGetLease OpKind = 1012

	// OpRecordImport stores Data with the history of the node at Path, in place of the earlier record, and changes no other
	// node. 'grove import' notes there what it has accepted. It needs the permission to write the node, and feature level 9.
	// It stores nothing if the subtree has no history. Above MaxImportRecord it fails with CodeTooLarge.
	OpRecordImport OpKind = 1019
)

// IsExtension reports whether only Grove has the operation.
func (k OpKind) IsExtension() bool { return k >= OpGetNode && k.Info().Name != "" }

// HasIgnoredFields reports whether a put or a deleteTree has a Version or a TTL. It would have no effect, so a server
// answers CodeBadArguments. Use a check in a multi, or a lease.
func (op *Op) HasIgnoredFields() bool {
	info := op.Kind.Info()
	return info.Compound && (op.Version != 0 && op.Version != AnyVersion && !info.Request.Version || op.TTL != 0)
}

// KeepLease as the Lease of a put leaves the node attached as it is.
const KeepLease int64 = -1

// LeasesRoot has a node for each lease, whose name is the id in decimal. Only the operations on leases write there.
const LeasesRoot = ZooKeeperRoot + "/leases"

// The limits of Grove's own operations. Beyond one that counts nodes or leases, the code is CodeTooLarge.
const (
	MaxSequence         = 9_999_999_999 // the largest number that fits the ten digits in the name of a sequential node
	MaxTransactionNodes = 65_536        // that the deleteTree and checkBelow of one transaction cover, and that its puts create as parents
	MaxTransactionPaths = 8 << 20       // bytes of the paths of those parents, and of the nodes that it deletes so
	MaxLeasedPath       = 1024          // bytes of the path of a node that is attached to a lease
	MaxLeaseACL         = 16            // entries of the ACL of a lease
	MaxPutParents       = 256           // that one put creates
	MaxPage             = 1000          // children in a page
	MaxPageBytes        = 1 << 20       // of their paths and data; the child that passes it is the last
	MaxImportRecord     = 8 << 10       // bytes of the record of an import
	MaxLeases           = 200_000       // in a cluster
	MaxLeaseNodes       = 65_536        // attached to one lease
	MinLeaseTTL         = 1000          // in milliseconds
	MaxLeaseTTL         = 365 * 24 * 3600 * 1000

	// From feature level 4 on these replace MaxLeases and MaxLeaseTTL, and neither MaxLeaseNodes nor MaxLeasedPath applies.
	MaxLeasesAtLevel4   = 10_000_000
	MaxLeaseTTLAtLevel4 = 9_000_000_000_000
)

// Attributes are the properties of a node that its Stat does not show.
type Attributes struct {
	Sequence  int64 // the number of the next sequential child; every child that is created counts
	TTL       int64 // the time to live in milliseconds; 0 for none
	Lease     int64 // to which the node is attached; 0 for none
	Revision  int64 // the counter, if the node is the root of a counted subtree; otherwise 0
	Container bool
}
