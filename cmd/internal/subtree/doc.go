// Package subtree writes a copy of a subtree into a running cluster, for 'grove import' and 'grove backup restore --path'.
// The copy has the data, the ACLs, the kinds of nodes and the counters of sequential children.
//
// [Cluster.Plan] compares the copy with the cluster, and lists the writes. [Plan.Write] makes them, and [Plan.Try] lets the
// server judge them without applying them. Both use ordinary writes, so permissions, validators and quotas apply. The
// cluster may also be ZooKeeper, or Grove below feature level 3.
package subtree
