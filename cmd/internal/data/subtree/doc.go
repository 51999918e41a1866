// Package subtree reads a copy of a subtree from a running cluster and writes one into it, for 'grove export',
// 'grove import', 'grove backup restore --path' and the HTTP API. The copy has the data, the ACLs, the kinds of nodes and
// the counters of sequential children. [Export] writes it to a file, and [ParseFile] reads that.
//
// [Cluster.Plan] compares the copy with the cluster, and lists the writes. [Plan.Write] makes them, and [Plan.Try] lets the
// server judge them without applying them. Both use ordinary writes, so permissions, validators and quotas apply. The
// cluster may also be ZooKeeper.
//
// [Cluster.ReadAtOnce] reads a subtree at one instant, for export, cp and diff, also in the HTTP API.
//
// [ListTree] and [DeleteTree] walk a subtree. They keep many requests in flight with [Parallel].
// [DeleteAtOnce] deletes a subtree in one transaction.
package subtree
