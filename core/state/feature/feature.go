// Package feature names what each feature level adds to the log and the snapshot.
//
// A cluster writes only what belongs to its own level, so that every member can read it and the operator can go back to the
// release before. A new cluster starts at the lowest level that its members support. The operator raises the level when
// every member runs a newer release. The level never goes down.
//
// No member serves below Floor. So only the code that replays a log or reads a snapshot asks for a feature up to Floor.
package feature

// Level is the feature level of a cluster, or the newest one that a release supports.
type Level uint64

const (
	// First is the level at which every cluster starts.
	First = 1
	// Floor is the lowest level at which a member serves: that of the last release. A cluster with a lower level raises it
	// first.
	Floor = 8
	// FloorRelease is the number of the last release, for messages.
	FloorRelease = "0.10.0"
	// Newest is the newest level that this release supports. A release that adds a kind of record, or changes the format of
	// snapshots, needs a new one.
	Newest = 9
)

// Feature is a behaviour that all members of a cluster must share. Its value is the level that introduced it.
type Feature Level

// The features of level 2.
const (
	LevelRecords     Feature = 2 // the log and the snapshot contain the level
	Digests          Feature = 2 // the members compare digests of their state
	Epochs           Feature = 2 // zxids jump ahead with each leader's term
	SteadyClock      Feature = 2 // ages are measured with a clock that never jumps
	InvitedVoters    Feature = 2 // a new voter that does not run yet gets its vote later
	AtomicMemberList Feature = 2 // a reconfiguration writes /zookeeper/config once, with version -1, as ZooKeeper does
	NumberedMembers  Feature = 2 // /zookeeper/config lists the members by number
	WithdrawnAddress Feature = 2 // a member can withdraw its address for clients
	EphemeralTTL     Feature = 2 // an ephemeral node can have a time to live
	SessionOpenTime  Feature = 2 // the session table records when a session was opened
	PrivateChanges   Feature = 2 // the snapshot records which changes in the feed are private
	MemberLinks      Feature = 2 // the frontends of two members can connect through the port between the members
	Migration        Feature = 2 // the cluster can follow a ZooKeeper ensemble
)

// The features of level 3.
const (
	RuleKinds   Feature = 3 // a rule can be a schema, an expression or a built-in validator, and can keep the rule before it
	RuleAuthors Feature = 3 // the tree records who wrote each rule
	Extensions  Feature = 3 // the writes and checks that only Grove has, such as put, and leases
	Restores    Feature = 3 // the log of a restored cluster says where the backup has ended
)

// The features of level 4.
const (
	StoredBytes  Feature = 4 // quotas, the history and leases limit names and ACLs, and a superuser's quota is read-only
	Accounts     Feature = 4 // accounts, roles, tokens and spaces
	Keys         Feature = 4 // transactions on keys, and a compaction needs no room in a quota
	RuleChecks   Feature = 4 // a rule can have several expressions and parameters, and they can read other nodes
	StrictRules  Feature = 4 // a rule can have the keys strict and ratchet
	LeaderLeases Feature = 4 // the leader renews leases in memory, and decides when they end
	LargeRecords Feature = 4 // a record can have more than 16 MiB
	RuleRemarks  Feature = 4 // a rule can warn and fill in defaults, and a module has calls for that and for what it reads
)

// The features of level 5.
const (
	AddressLinks         Feature = 5 // an address can log in to an account
	TeamKeys             Feature = 5 // spaces can lie in that of etcd's keys, and a removed space notes their revision
	SuspendedCredentials Feature = 5 // the wall clock suspends tokens and old passwords, and the steady clock deletes them
	RestoredRevisions    Feature = 5 // the first entry after a restore moves the revisions to the clock
	RuleRights           Feature = 5 // a rule keeps a copy of its author's rights
	SecretNames          Feature = 5 // the history omits a name of the scheme digest that is a secret
	HistoryRoom          Feature = 5 // deletes add only the history that fits, and the leader trims the history
	Streams              Feature = 5 // an account can have NATS streams of its own
	Holdings             Feature = 5 // sessions and leases belong to a user, and end with its login or its account
)

// The features of level 6.
const (
	LockClaims Feature = 6 // etcd's frontend, which has its own copy of this number, claims the key of a lock in the root

	OwnedStorage Feature = 6 // the history counts against its space, and the spaces divide the last tenth of the capacity
	UserLimits   Feature = 6 // a name without an account is a user, Apply checks the limits of users, and idle tokens make room

	DeletedACLs Feature = 6 // the history keeps the ACL of a deleted node
	QuietAging  Feature = 6 // a Trim record also deletes the entries of the history that are too old

	SmallLeaps Feature = 6 // zxids and revisions that are ahead of the clock let it catch up

	KeysByRoles Feature = 6 // in a space, every port allows on etcd's keys what etcd's port does

	MeteredSchemas Feature = 6 // a schema can have several branches that lead to the same part, and patterns of ECMAScript
	RuleFormats    Feature = 6 // a rule can read several documents of YAML, TOML, properties and Protobuf
	RuleEditions   Feature = 6 // a rule can have the key edition

	SpaceBounds Feature = 6 // a space owns its root, and its roles and nodes take nothing from other accounts and their leases

	LoginStreams Feature = 6 // every login can get a NATS stream on demand, and a stream can pass to tokens that may read more
)

// The features of level 7.
const (
	ServiceAccounts Feature = 7 // an account can belong to a space, whose owners manage it

	KeyReadRights Feature = 7 // Apply checks what a transaction on keys reads; below this level only the receiving member does

	RuleExclusions Feature = 7 // a rule can exclude paths

	SpaceStreams Feature = 7 // the paths of a NATS stream can follow the roles of its user
)

// The features of level 8.
const (
	KeptConsumers Feature = 8 // an account with its own NATS stream still reaches its consumers on the shared stream

	NATSGenerations Feature = 8 // a majority can replace the NATS cluster, which a member of the last release could not join

	PasswordLogins Feature = 8 // the tokens that a password has created end with that password

	FormatFunctions Feature = 8 // an expression can call all formats of Kubernetes, such as format.uuid

	EmptySpaceRoots Feature = 8 // the removal of a space deletes its root if that is empty and open

	AnonymousKeys Feature = 8 // an ACL entry for etcd's clients lets no client without a login change a key

	DeletedKinds Feature = 8 // the history keeps the kind, the lease and the counter of a deleted node

	WrittenACLs Feature = 8 // a multi has a limit for the ACLs of the nodes that it writes

	AccessGuards Feature = 8 // Apply checks the guard of a change of accounts; below this level only the receiving member does

	ModuleParents Feature = 8 // every member shows the parents of etcd's keys to a new module that asks for them

	SharedACLs Feature = 8 // a block of the change log on disk has each ACL once

	SingleValues Feature = 8 // the earlier revisions and the change log on disk each have a large value of a key once

	RuleReads Feature = 8 // a rule reads other nodes in its format and its parameters after the write, and loops over optional values
)

// The features of level 9.
const (
	ImportRecords Feature = 9 // the history keeps a record of the last import to a path

	Subscriptions Feature = 9 // the replicated state has durable subscriptions, and the log has records that change them

	OperatorLeases Feature = 9 // a client with the right sessions can revoke every lease

	Declarations Feature = 9 // every member gives a module what it declares, so its rule can leave out reads and kinds

	Notes Feature = 9 // a write can have a message and a marker, which the history and the change log keep

	DeletedKeys Feature = 9 // the snapshot has the ACLs of deleted keys

	SpacePrefixes Feature = 9 // a team can read the keys of its space by their prefix without a slash

	PublishedClients Feature = 9 // /zookeeper/config has the addresses that members announce only if a member asks for that
)

// Has reports whether a cluster at this level uses a feature.
func (l Level) Has(f Feature) bool { return l >= Level(f) }
