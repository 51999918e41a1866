// Package subtree reads a subtree from a running cluster, which may also be ZooKeeper. The copy has the data, the ACLs, the
// kinds of nodes and the counters of sequential children. [Export] writes it to a file, and [ParseFile] reads that. Package
// dirimport writes a [Copy] into a cluster.
//
// [Cluster.ReadAtOnce] reads a subtree at one instant, for export, cp and diff, also in the HTTP API.
//
// [ListTree] and [DeleteTree] walk a subtree. They keep many requests in flight with [Parallel].
// [DeleteAtOnce] deletes a subtree in one transaction.
package subtree
