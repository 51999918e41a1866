package sdk

// A counted subtree numbers the transactions that change its values. A value is the data of a node below the subtree's root;
// a node with null data has no value. The subtree starts at revision 1. Each transaction in which a value appears, is
// written or goes takes the next revision, whoever writes it. Unlike zxids, revisions are small and consecutive. Restoring
// a whole backup raises the counter to a number taken from the clock, so that no two restores continue at the same one.
//
// The root holds the counter, and is no value itself. Deleting the root ends the counting. [OpGetNode] returns the counter
// as Attributes.Revision of the root, and the feed and snapshots have [Change.Counted].
//
// A value lives apart from the children of its node. A container that has a value stays after its last child. A parent whose
// data was set to null is deleted as soon as it has no children, and validators judge a put of null data as a delete.
//
// A node that is created there with the open ACL gets the ACL of its parent, so that a private subtree stays private.
const (
	// OpCountRevisions makes Path the root of a counted subtree, unless it is one already. The values that are there get
	// revision 1. It needs the permission to administer the node. The node must be persistent, and must not be the root of
	// the tree, one of the server's own nodes, or above or below another counted subtree. Beyond MaxCountedSubtrees it
	// fails with CodeTooLarge.
	OpCountRevisions OpKind = 1013

	// OpCheckRevision, only in a multi and before its writes, fails with CodeBadVersion unless the value at Path was last
	// written at Revisions.Modified. That is 0 for no value, or AnyRevision. If Revisions.Created is not 0, only that is
	// compared. For the root, the counter is compared. Outside of a counted subtree it fails with CodeNoNode.
	OpCheckRevision OpKind = 1014

	// OpSetRevision, only in a multi, gives the transaction the revision Revisions.Modified, for a program that copies
	// another store. It fails with CodeBadVersion unless that is above the counter. If Revisions.Writes is not 0, the value
	// that the transaction writes at Path gets all of Revisions. It needs the permission to administer the root.
	OpSetRevision OpKind = 1015

	// OpSetLeaseEnd makes Lease end TTL milliseconds from now unless it is renewed, for a program that copies another store.
	// More than LeaseHold beyond the lease's own time to live holds it. Only a lease that is held, and was not renewed
	// since, can get less than its time to live. The operation needs the right to revoke the lease, and feature level 5.
	OpSetLeaseEnd OpKind = 1017
)

// LeaseHold is the time in milliseconds by which [OpSetLeaseEnd] tells a hold from a late end.
const LeaseHold = 3600 * 1000

// AnyRevision makes [OpCheckRevision] ask only whether there is a value.
const AnyRevision int64 = -1

// The limits of counted subtrees.
const (
	MaxCountedSubtrees = 64      // in a cluster
	MaxRevision        = 1 << 62 // that OpSetRevision accepts
)

// Revisions says when a value of a counted subtree was written. The zero value means that there is no value.
type Revisions struct {
	Created  int64 // the revision at which the value appeared
	Modified int64 // the revision of its last write
	Writes   int64 // since it appeared, from 1
}

// Value describes a value of a counted subtree, apart from its data.
type Value struct {
	Revisions
	Lease int64 // to which its node is attached, or whose end has deleted the value; 0 for none
}

// Counted says what a change did to a value of a counted subtree. A change of the subtree's root has only the Revision. It
// must not be modified.
type Counted struct {
	Revision      int64 // of the subtree after the change; in a snapshot only the root has it
	Before, After Value
}
