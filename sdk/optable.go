package sdk

// OpInfo is a row of the table of operations. Grove's server, frontends and codecs read from it all that they know of a kind
// of operation, except what the tree does with it.
//
// It is exported only because those packages share no internal one. It is no part of the SDK's promise: its fields may
// change in any release. Other programs use the methods of [OpKind].
type OpInfo struct {
	kind OpKind
	Name string // as ZooKeeper calls it; "" if Grove does not know the kind

	// Where it may stand.
	Writes      bool // alone, and then it goes through the log
	InMulti     bool
	InMultiRead bool
	Level       int // the feature level that the log needs for it; 0 for any

	InKeeperMultiRead bool
	Keeper            bool // it is one of ClickHouse Keeper, which ZooKeeper's clients and plugins cannot send

	// Its effects.
	Reads      bool       // the server answers it from the tree, without the log
	Lists      bool       // it reads the names of the children, and its watch is one for the children
	Modifies   bool       // it may change nodes, their counters or their ACLs
	Change     ChangeKind // what it does to the one node at Path, as validators and the feed see it; 0 for anything else
	Compound   bool       // validators judge the creates, sets and deletes that result from it
	Plain      OpKind     // of a compound write that may change nothing: what it amounts to otherwise
	Subtree    bool       // it reads or affects nodes below Path too
	Grows      bool       // it may add data, so a server that lacks room refuses it; a multi grows if one of its parts does
	KeepsAlive bool       // a session or a lease ends if it does not get through
	Releases   bool       // it frees nodes, watches, a lease or a session
	Audit      string     // the operation of its line in the audit log; "" for no line

	// The client needs one of the permissions in Perm: on the node at Path, on its parent, or without a Path on the lease.
	Perm     Perm
	OnParent bool

	// The cost of a read.
	Costly bool // the work grows with the tree or with the request
	Heavy  bool // the size of the reply cannot be told before, so a session answers only one at a time

	Request requestFields // the fields of Op that it has, on the wire and in the log
	Reply   replyFields   // the fields of Result that its reply has on the wire
}

// requestFields is a set of the fields of Op. Each codec has its own order for them.
type requestFields struct {
	Path, Data, ACL, Mode, TTL, Version, Watch, Type, Scheme, Watches, Ops, Members bool
	Sequence, Zxid, Lease, Parents, Revisions, Keys                                 bool
	Page                                                                            bool // After and Limit
	Limit, Stat, Filter, WithStats, WithData                                        bool
}

// replyFields is a set of the fields of Result, in their order on the wire.
type replyFields struct {
	Path, Data, ACL, Children, Stat, Attributes, Count bool
	Page                                               bool // Multi, as a page of children
	Details, Multi, Who                                bool
}

// Info returns the row of the operation, which must not be changed. For an unknown kind all its fields are zero.
func (k OpKind) Info() *OpInfo {
	if at := uint32(k - OpCloseSession); at < uint32(len(opRows)) {
		return &operations[opRows[at]]
	}
	return &operations[0]
}

// opRows has the index of each kind's row, from the lowest kind on. Every request looks here, so it is no map.
var opRows = func() (rows [1100]uint8) {
	for i := range operations {
		rows[operations[i].kind-OpCloseSession] = uint8(i)
	}
	return rows
}()

// The sets of fields that several operations have.
var (
	onlyPath     = requestFields{Path: true}
	onlyLease    = requestFields{Lease: true}
	pathWatch    = requestFields{Path: true, Watch: true}
	pathVersion  = requestFields{Path: true, Version: true}
	pathType     = requestFields{Path: true, Type: true}
	pathZxid     = requestFields{Path: true, Zxid: true}
	pathRevision = requestFields{Path: true, Revisions: true}
	pathLimit    = requestFields{Path: true, Limit: true}
	newNode      = requestFields{Path: true, Data: true, ACL: true, Mode: true}

	onlyStat   = replyFields{Stat: true}
	pathStat   = replyFields{Path: true, Stat: true}
	dataStat   = replyFields{Data: true, Stat: true}
	leaseState = replyFields{Children: true, Stat: true, Attributes: true}
)

// operations is the table of operations. The manual's page on contributing says how to add one.
var operations = [...]OpInfo{
	{}, // any unknown kind

	// The writes of one node.
	{kind: OpCreate, Name: "create", Writes: true, InMulti: true, Modifies: true, Change: Created, Grows: true,
		Audit: "create", Perm: PermCreate, OnParent: true, Request: newNode, Reply: replyFields{Path: true}},
	{kind: OpCreate2, Name: "create2", Writes: true, InMulti: true, Modifies: true, Change: Created, Grows: true,
		Audit: "create", Perm: PermCreate, OnParent: true, Request: newNode, Reply: pathStat},
	{kind: OpCreateContainer, Name: "createContainer", Writes: true, InMulti: true, Modifies: true, Change: Created, Grows: true,
		Audit: "create", Perm: PermCreate, OnParent: true, Request: newNode, Reply: pathStat},
	{kind: OpCreateTTL, Name: "createTTL", Writes: true, InMulti: true, Modifies: true, Change: Created, Grows: true,
		Audit: "create", Perm: PermCreate, OnParent: true,
		Request: requestFields{Path: true, Data: true, ACL: true, Mode: true, TTL: true}, Reply: pathStat},
	{kind: OpDelete, Name: "delete", Writes: true, InMulti: true, Modifies: true, Change: Deleted, Releases: true,
		Audit: "delete", Perm: PermDelete, OnParent: true, Request: pathVersion},
	{kind: OpSetData, Name: "setData", Writes: true, InMulti: true, Modifies: true, Change: Changed, Grows: true,
		Audit: "setData", Perm: PermWrite, Request: requestFields{Path: true, Data: true, Version: true}, Reply: onlyStat},
	{kind: OpSetACL, Name: "setACL", Writes: true, Modifies: true, Change: ACLChanged, Grows: true,
		Audit: "setAcl", Perm: PermAdmin, Request: requestFields{Path: true, ACL: true, Version: true}, Reply: onlyStat},

	// The writes of several nodes. A put that creates its node needs the permission for that instead.
	{kind: OpMulti, Name: "multi", Writes: true, Modifies: true,
		Audit: "multiOperation", Request: requestFields{Ops: true}, Reply: replyFields{Multi: true}},
	{kind: OpPut, Name: "put", Writes: true, InMulti: true, Level: 3, Modifies: true, Compound: true, Grows: true,
		Audit: "put", Perm: PermWrite,
		Request: requestFields{Path: true, Data: true, ACL: true, Mode: true, Lease: true, Parents: true}, Reply: pathStat},
	{kind: OpDeleteTree, Name: "deleteTree", Writes: true, InMulti: true, Level: 3, Modifies: true, Compound: true, Subtree: true,
		Releases: true, Audit: "deleteTree", Perm: PermDelete, OnParent: true, Request: onlyPath},
	{kind: OpKeys, Name: "keys", Writes: true, Level: 4, Modifies: true, Compound: true, Subtree: true, // its steps say whether it grows
		Audit: "keys", Request: requestFields{Path: true, Keys: true}},

	// The writes of counters. setRevision needs its permission on the root of the counted subtree.
	{kind: OpRaiseSequence, Name: "raiseSequence", InMulti: true, Level: 3, Modifies: true, Subtree: true, Grows: true,
		Audit: "raiseSequence", Perm: PermCreate, Request: requestFields{Path: true, Sequence: true}},
	{kind: OpCountRevisions, Name: "countRevisions", Writes: true, Level: 3, Modifies: true, Subtree: true, Grows: true,
		Audit: "countRevisions", Perm: PermAdmin, Request: onlyPath},
	{kind: OpSetRevision, Name: "setRevision", InMulti: true, Level: 3, Modifies: true, Subtree: true, Grows: true,
		Audit: "setRevision", Perm: PermAdmin, Request: pathRevision},

	// The write of the history.
	{kind: OpRecordImport, Name: "recordImport", Writes: true, Level: 9, Modifies: true, Subtree: true, Grows: true,
		Audit: "recordImport", Perm: PermWrite, Request: requestFields{Path: true, Data: true}},

	// The checks of a multi.
	{kind: OpCheck, Name: "check", InMulti: true, Audit: "check", Perm: PermRead, Request: pathVersion},
	{kind: OpCheckZxid, Name: "checkZxid", InMulti: true, Level: 3, Audit: "checkZxid", Perm: PermRead, Request: pathZxid},
	{kind: OpCheckAbsent, Name: "checkAbsent", InMulti: true, Level: 3, Audit: "checkAbsent", Perm: PermRead, Request: onlyPath},
	{kind: OpCheckBelow, Name: "checkBelow", InMulti: true, Level: 3, Subtree: true, Audit: "checkBelow", Perm: PermRead, Request: pathZxid},
	{kind: OpCheckRevision, Name: "checkRevision", InMulti: true, Level: 3, Audit: "checkRevision", Perm: PermRead, Request: pathRevision},

	// Leases.
	{kind: OpGrantLease, Name: "grantLease", Writes: true, Level: 3, Grows: true,
		Audit: "grantLease", Request: requestFields{ACL: true, TTL: true, Lease: true}, Reply: leaseState},
	{kind: OpRenewLease, Name: "renewLease", Writes: true, Level: 3, KeepsAlive: true, Perm: PermWrite, Request: onlyLease, Reply: leaseState},
	{kind: OpSetLeaseEnd, Name: "setLeaseEnd", Writes: true, Level: 5,
		Audit: "setLeaseEnd", Perm: PermWrite, Request: requestFields{TTL: true, Lease: true}, Reply: leaseState},
	{kind: OpRevokeLease, Name: "revokeLease", Writes: true, Level: 3, Modifies: true, Releases: true,
		Audit: "revokeLease", Perm: PermWrite, Request: onlyLease},
	{kind: OpGetLease, Name: "getLease", Reads: true, Perm: PermWrite, Costly: true, Heavy: true, Request: onlyLease, Reply: leaseState},

	// Reads.
	{kind: OpExists, Name: "exists", InKeeperMultiRead: true, Reads: true, Perm: PermRead, Request: pathWatch, Reply: onlyStat},
	{kind: OpGetData, Name: "getData", InMultiRead: true, InKeeperMultiRead: true, Reads: true, Perm: PermRead,
		Request: pathWatch, Reply: dataStat},
	{kind: OpGetACL, Name: "getACL", Reads: true, Perm: PermRead | PermAdmin, Request: onlyPath, Reply: replyFields{ACL: true, Stat: true}},
	{kind: OpGetNode, Name: "getNode", Reads: true, Perm: PermRead,
		Request: onlyPath, Reply: replyFields{Data: true, ACL: true, Stat: true, Attributes: true}},
	{kind: OpGetChildren, Name: "getChildren", InMultiRead: true, InKeeperMultiRead: true, Reads: true, Lists: true,
		Perm: PermRead, Costly: true, Request: pathWatch, Reply: replyFields{Children: true}},
	{kind: OpGetChildren2, Name: "getChildren2", InKeeperMultiRead: true, Reads: true, Lists: true, Perm: PermRead, Costly: true,
		Request: pathWatch, Reply: replyFields{Children: true, Stat: true}},
	{kind: OpListChildren, Name: "listChildren", Reads: true, Lists: true, Subtree: true, Perm: PermRead, Costly: true,
		Request: requestFields{Path: true, Page: true, Watch: true}, Reply: replyFields{Stat: true, Count: true, Page: true}},
	{kind: OpGetAllChildrenNumber, Name: "getAllChildrenNumber", Reads: true, Subtree: true, Perm: PermRead, Costly: true,
		Request: onlyPath, Reply: replyFields{Count: true}},
	{kind: OpGetEphemerals, Name: "getEphemerals", Reads: true, Costly: true, Heavy: true, Request: onlyPath, Reply: replyFields{Children: true}},
	{kind: OpMultiRead, Name: "multiRead", Reads: true, Costly: true, Heavy: true, Request: requestFields{Ops: true}, Reply: replyFields{Multi: true}},

	// ClickHouse Keeper's writes, checks and reads.
	{kind: OpCreateIfNotExists, Name: "createIfNotExists", Keeper: true, Writes: true, InMulti: true, Level: 4, Modifies: true,
		Compound: true, Plain: OpCreate, Grows: true,
		Audit: "createIfNotExists", Perm: PermCreate, OnParent: true, Request: newNode, Reply: replyFields{Path: true}},
	{kind: OpTryRemove, Name: "tryRemove", Keeper: true, Writes: true, InMulti: true, Level: 4, Modifies: true,
		Compound: true, Plain: OpDelete, Releases: true, Audit: "tryRemove", Perm: PermDelete, OnParent: true, Request: pathVersion},
	{kind: OpRemoveRecursive, Name: "removeRecursive", Keeper: true, Writes: true, InMulti: true, Level: 4, Modifies: true,
		Compound: true, Plain: OpDeleteTree, Subtree: true, Releases: true,
		Audit: "removeRecursive", Perm: PermDelete, OnParent: true, Request: pathLimit},
	{kind: OpCheckNotExists, Name: "checkNotExists", Keeper: true, Writes: true, InMulti: true, Level: 4,
		Audit: "checkNotExists", Perm: PermRead, Request: pathVersion},
	{kind: OpCheckStat, Name: "checkStat", Keeper: true, Writes: true, InMulti: true, Level: 4,
		Audit: "checkStat", Perm: PermRead, Request: requestFields{Path: true, Version: true, Stat: true}},
	{kind: OpFilteredList, Name: "filteredList", Keeper: true, InKeeperMultiRead: true, Reads: true, Lists: true, Subtree: true,
		Perm: PermRead, Costly: true,
		Request: requestFields{Path: true, Watch: true, Filter: true}, Reply: replyFields{Children: true, Stat: true}},
	{kind: OpListWithData, Name: "listWithData", Keeper: true, InKeeperMultiRead: true, Reads: true, Lists: true, Subtree: true,
		Perm: PermRead, Costly: true, Heavy: true,
		Request: requestFields{Path: true, Watch: true, Filter: true, WithStats: true, WithData: true},
		Reply:   replyFields{Children: true, Stat: true, Details: true}},
	{kind: OpListRecursive, Name: "listRecursive", Keeper: true, InKeeperMultiRead: true, Reads: true, Subtree: true,
		Perm: PermRead, Costly: true, Heavy: true, Request: pathLimit, Reply: replyFields{Children: true}},
	{kind: OpKeeperMultiRead, Name: "keeperMultiRead", Keeper: true, Reads: true, Costly: true, Heavy: true,
		Request: requestFields{Ops: true}, Reply: replyFields{Multi: true}},

	// Watches.
	{kind: OpAddWatch, Name: "addWatch", Request: pathType},
	{kind: OpCheckWatches, Name: "checkWatches", Request: pathType},
	{kind: OpRemoveWatches, Name: "removeWatches", Releases: true, Request: pathType},
	{kind: OpSetWatches, Name: "setWatches", Costly: true, Heavy: true, Request: requestFields{Watches: true}},
	{kind: OpSetWatches2, Name: "setWatches2", Costly: true, Heavy: true, Request: requestFields{Watches: true}},

	// The session and the cluster. The audit log has a reconfig as an operator's request.
	{kind: OpPing, Name: "ping", KeepsAlive: true},
	{kind: OpAuth, Name: "auth", Request: requestFields{Scheme: true, Data: true}},
	{kind: OpSASL, Name: "sasl", Request: requestFields{Data: true}, Reply: replyFields{Data: true}},
	{kind: OpWhoAmI, Name: "whoAmI", Reply: replyFields{Who: true}},
	{kind: OpSync, Name: "sync", Writes: true, Request: onlyPath, Reply: replyFields{Path: true}},
	{kind: OpCloseSession, Name: "closeSession", Writes: true, Releases: true},
	{kind: OpReconfig, Name: "reconfig", Writes: true, Grows: true, Request: requestFields{Members: true}, Reply: dataStat},
	{kind: OpError, Name: "error"}, // no request
}
