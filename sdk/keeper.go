package sdk

// The operations that ClickHouse Keeper adds to ZooKeeper's, with Keeper's numbers. The port for ZooKeeper clients accepts
// them from a connection that has asked for Keeper's feature flags. A plugin cannot send them.
//
// The writes and checks need feature level 4, and may stand alone or in a multi. Validators and ACLs see the creates and
// deletes that result from them. Result.Stat is that of the node at Path that a write has created or deleted, and zero if it
// has changed nothing.
const (
	// OpFilteredList is OpGetChildren2 for the children that pass Filter. Unless that is AllChildren, it fails with CodeNoAuth
	// if the client may not read a child.
	OpFilteredList OpKind = 500

	// OpCheckNotExists fails with CodeNodeExists if there is a node at Path, and it has the Version.
	OpCheckNotExists OpKind = 501

	// OpCreateIfNotExists is an OpCreate that succeeds without a change if the node exists. It cannot be sequential.
	OpCreateIfNotExists OpKind = 502

	// OpRemoveRecursive is an OpDeleteTree that succeeds if the node is missing. It also needs the permission to delete on
	// each node itself. Above Limit or MaxTransactionNodes nodes it fails with CodeNotEmpty.
	OpRemoveRecursive OpKind = 503

	// OpCheckStat is an OpCheck that also compares each field of Stat that is not -1.
	OpCheckStat OpKind = 504

	// OpTryRemove is an OpDelete that succeeds without a change if the node is missing, has another version, or has children.
	OpTryRemove OpKind = 505

	// OpListWithData is an OpFilteredList that also returns Result.Details, as WithStats and WithData ask. Each of these
	// needs the permission to read every child.
	OpListWithData OpKind = 506

	// OpListRecursive returns the paths of the first Limit nodes below Path in Result.Children, breadth first. It leaves out
	// the nodes that the client may not read, and all below them.
	OpListRecursive OpKind = 507

	// OpKeeperMultiRead is Keeper's form of OpMultiRead, whose number it has on the wire. It can hold more kinds of reads, and
	// they can set watches. The result of a read that fails keeps its Kind.
	OpKeeperMultiRead OpKind = 522
)

// The limits of one of Keeper's reads, beyond which it gets CodeMarshallingError. A list of all names looks at one node.
const (
	MaxKeeperReadNodes = 1 << 18   // at which it looks
	MaxKeeperReadBytes = 256 << 20 // of the names and data in its reply
)

// ChildFilter chooses the children of an OpFilteredList or an OpListWithData.
type ChildFilter uint8

// The filters. Containers and nodes with a time to live count as persistent, unless they end with a session.
const (
	AllChildren        ChildFilter = 0
	PersistentChildren ChildFilter = 1
	EphemeralChildren  ChildFilter = 2
)

// ChildDetails has more about the children of an OpListWithData, in the order of their names. A list is empty unless the
// operation has asked for it.
type ChildDetails struct {
	Stats []Stat
	Data  [][]byte
}
