// Package tree stores the nodes in memory, with their data, stats, ACLs and owners. It
// answers reads and applies writes, and checks the ACLs and roles of both (roles.go).
//
// It is pure: it has no goroutine, no clock, no input or output, and no randomness except in hashes, which no caller can
// see. The zxid and the time of a transaction are arguments. So the same writes in the same order make the same tree and
// the same effects on every server, and no result depends on the order of a map. The outcomes are those of ZooKeeper:
// which of several errors is returned, how stats and counters change, and that a failed multi changes nothing. Sessions,
// validators and watches are the business of other packages.
//
// The tree has no lock. Any number of goroutines may read at the same time (Read, Stat, Get, Extent, Children, Ephemerals,
// EphemeralsBelow, EphemeralCount, Sweepable, SoftQuotaPassed, Ready, Len, DataSize, Hash, Save). Write, EndSession and
// Sweep need the tree alone. core/state/store has the lock for that.
//
// A caller that cannot stop all writes for as long as Save takes captures an Image. Capture and Release need the tree
// alone. The caller then saves the image, or walks through it, while writes continue, and holds the lock of core only for
// short moments.
//
// Data, ACL lists and names of children that the tree returns are shared and never overwritten: a setData stores its bytes
// in another place. So a reader may keep them after it has released the lock. The sorted names of a node's children are
// made when a reader first asks for them, and are shared by all readers until a child is created or deleted. Then they are
// updated, not made again. For a node with very many children, call Ready and Prepare before the read.
//
// # Parts
//
// A Tree is a set of tables, and keeps them in step when a node comes, changes or goes (tree.go).
//
//   - nodeTable has the nodes and their hierarchy (node.go).
//   - ownerTable has the ephemeral nodes of each session (session.go).
//   - expiryTable has the containers and the times to live (expiry.go), and holderTable the nodes of each lease
//     (lease.go).
//   - counterTable has the revisions of counted subtrees (counter.go), and quotaTable the limits (quota.go).
//   - layers has the earlier states that images need (layer.go).
//
// Each kind of request has a type that lives as long as the request: reader (read.go), write (write.go), replay for the
// transactions of a ZooKeeper ensemble (foreign.go), lister for long lists of children (list.go), and encoder and
// decoder for snapshots (snapshot.go, load.go).
//
// # Memory
//
// A million nodes must need little memory and almost no work in a garbage collection. So a node is 48 bytes without a
// pointer. Nodes lie in pages and have numbers (node.go, pages.go). Names and data lie in blocks of 64 KiB, which are only
// appended to, and are emptied when a third is waste (records.go). The versions and the stamp of the last write lie beside
// the data (node.go). A node is found by the number of its parent and its name, in one hash table that grows in small
// steps (index.go). Properties that few nodes have (children, an owner, an expiry, a special ACL) are stored separately. The
// benchmark Memory measures what a node takes.
//
// The number of a deleted node is not used again while an image may need the node (tree.go). Images share layers with the
// nodes that were written since (layer.go), so a write costs the same however many images exist. A deleted node keeps only
// the data that an image can read.
//
// # Counters
//
// A node counts the children that were ever created below it. That number is the suffix of the next sequential child.
// Clients see another counter, cversion, which is 2 × creations − children, and so the number of creations plus deletions.
// The counter has 64 bits and continues after 2147483647. ZooKeeper's documentation promises a name with -2147483648 there,
// and its servers create no sequential node any more. Suffixes have ten digits, so that names sort as text, up to
// 9999999999, and more digits after that. The cversion that clients see wraps around.
//
// # Containers and times to live
//
// A container is deleted after its last child. A node with a time to live is deleted when it has no children and was not
// written for that time. Both have no owner and may have children. The leader decides when to look for them (Sweepable),
// and the tree checks again when the log says that one should be deleted (Sweep). CreateContainer makes a container
// whatever mode the operation has. So does the container mode in create and create2, where ZooKeeper makes a persistent
// node: ZooKeeper's own clients never send it, and a client that does can only mean a container.
//
// # Leases of clients
//
// A client's lease is a node with a time to live below sdk.LeasesRoot, and a renewal in the log sets its data. The table of
// holders says which nodes are attached to it (lease.go). An expiry is what makes any node a container or gives it a time
// to live.
//
// # Counted subtrees
//
// The table of counters holds the revisions of each counted subtree (counter.go); see sdk.OpCountRevisions. A transaction
// notes its effects there, and gives out the revisions when it has succeeded.
//
// Each counted subtree has an index of its keys (keys.go), which a KeyView or a KeyImage reads. For
// sdk.OpKeys, core/keys evaluates the transaction on the view, and the tree makes the writes.
//
// # Quotas
//
// Quotas are stored below /zookeeper/quota, in ZooKeeper's format. A write that would exceed a hard limit fails, unless the
// node /grove/settings/quota has the data "soft". From the next transaction on, such a write then succeeds and is counted,
// like one that exceeds a soft limit (SoftQuotaPassed). ZooKeeper has a property of each server for this. Here it is a node
// with an ACL, because the trees of all servers must be equal. The following differs from ZooKeeper on purpose:
//
//   - Usage is calculated from the tree, and never read from the stats node, which any client may have written.
//   - Limits hold within a multi, and without a stats node.
//   - Data may shrink even where a limit is exceeded. From level 4 on, the root of a counted subtree may always get 4 KiB.
//   - If several nodes above a path have quotas, all of them hold.
//   - Quotas limit clients, and not what the server itself writes as super.
//   - The root, and all nodes below /zookeeper, cannot have a quota.
//   - A limit that cannot be parsed is no limit.
//   - An open ACL below /zookeeper/quota leaves the decision to the nodes above (MayChangeQuotas).
//
// Each parent also counts the names and ACLs below it, which Load computes again. CountEverything lets these counts decide,
// from feature level 4 on:
//
//   - totalHardLimit limits data, names and ACLs together, and the stats node then has that total too.
//   - Without it, byteHardLimit also bounds names and ACLs that are unusually long.
//   - The ACL of a lease has a limit in bytes.
//   - Unless the root is closed, a superuser's quotas and the setting are read-only for others.
package tree
