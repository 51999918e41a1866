// Package history keeps earlier versions of nodes, in subtrees that have a policy. It stores
// them as nodes of the tree. So history is replicated and in snapshots, and every ZooKeeper client can read it.
//
// A policy is a node /grove/history/on/NAME, with the text of a [Policy] as data. NAME is the path that the policy is for,
// escaped by [Name]. If several ancestors of a node have a policy, the nearest one counts. A policy that keeps 0 changes
// makes an exception from a policy above it. A policy for "/" does not include Grove's own nodes: they need a policy for a
// path there, such as "/grove/validators". Nodes below [Root] have no history.
//
// When a transaction changes a node that has a policy, the same transaction creates the node /grove/history/of/NAME/NUMBER.
// Its data is an [Entry]: the identities and address of the writer, the time, the kind of change, and the data of the node.
// NAME is the path of the changed node, escaped. NUMBER has ten digits and counts the changes of that path. It begins at 0
// again when no entry is left. The transaction also deletes the oldest entries beyond the policy.
//
// History begins with the first change after the policy was created, and is deleted with the policy. If the node existed
// before its first recorded change, that change creates two entries, provided that the policy keeps more than one. The first
// entry has the earlier data, with the transaction and the time that wrote it, but without the writer.
//
// # Bounds
//
// A policy limits the number of changes for each node, their age, and the number and bytes of all entries below its path.
// The oldest entries beyond a limit are deleted. Only a change below the policy's path deletes entries that are too old, and
// only a change of a node deletes entries because the node has too many.
//
// An entry counts with its data and 256 bytes. From feature level 4 on, its path and ACL count in place of the 256 if they
// are longer.
//
// A change deletes at most 100 entries of its node, and a transaction at most 1000 others, so that no transaction takes
// long. After a policy was reduced or deleted, later transactions delete the rest. Creating and deleting a policy takes time
// in proportion to the entries that move from or to another policy. The time of any other write below [Root] does not depend
// on the amount of history.
//
// From feature level 5 on, a transaction also deletes as many entries as it adds, and the leader has the rest deleted by
// [Trim]. The deletes of one transaction add no more than their policy keeps, or 1000 entries. They also take at most half
// of the room below [Keeper.Ceiling], plus half of the data that they delete. So a delete in a full store makes room. A node
// whose delete gets no entry loses its history.
//
// From feature level 6 on, each entry in a cluster with spaces has an owner; see [Owners]. A policy that is full deletes the
// oldest entry of the owner that has the most. An owner also has a limit for its entries under all policies, and a
// transaction deletes as many of the owner's oldest as that needs.
//
// # Records of imports
//
// From feature level 9 on, the data of /grove/history/of/NAME is the record of the last import to that path; see
// sdk.OpRecordImport. The bounds of a policy do not apply to it. It stays while a policy covers a part of the subtree, and
// the path has a node or an entry. An owner has at most 2000 records, and a new record replaces the oldest.
//
// # Permissions
//
// A client that may not read a node may not read its history. An entry may be read by the identities that could read the
// node when it changed. When the readers of the node change, only identities that are among the old and the new readers may
// still read the older entries. Readers are compared as entries of ACLs, which can exclude a client that both lists allow,
// but never admits one that either list refuses.
//
// The readers of a node may list its entries. Only super may list the paths that have history, which are the children of
// /grove/history/of. Only super may change anything there: it may delete entries, for example one that contains a secret. A
// node that another client creates there before the server does is deleted at the end of the client's transaction.
//
// From feature level 6 on, the entry of a delete has the ACL of the node without hashes, so that a rollback can restore it.
// From level 8 on, it also has the keys sequence, ttl, lease and container, if the node had those attributes.
//
// The roles of spaces and the limits of tokens hold for an entry as for its node; see core/auth/accounts.
//
// # Determinism
//
// The package has no goroutine, clock, I/O, randomness or lock. A [Keeper] remembers only what it can compute from the tree
// with [Keeper.Load]. So it is the same on a node that has applied every transaction and on a node that began with a
// snapshot. The package parses policies and writes entries itself and not with encoding/json, so that servers that were
// built with different versions of Go store the same bytes.
package history
