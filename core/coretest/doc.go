// Package coretest runs clusters of real nodes in one process, with simulated time, network
// and disks. It makes connections, disks and nodes fail, and checks what clients saw. It is for tests inside
// testing/synctest, and only tests import it.
//
//	Network   connections that can be slow, stall in one or both directions, and break
//	Disk      where the nodes write their logs: real files, from which a power cut removes what was not synced
//	Cluster   nodes of package core, which are stopped, crashed, started, added and removed
//	Client    sessions that write, read, pipeline, hold ephemeral nodes, move to other nodes, and end or expire
//	History   the requests and replies of the clients, and the rules that they must follow; laws.go has the rules for nodes
//
// Each node reports its writes and the entries that it applies to a ledger (probe.go), which checks the invariants of the
// replication at once (ledger.go). process.go delays the writes and pauses nodes. faults_test.go lists the faults of a run.
//
// The seed decides the faults and the operations, but not which goroutine runs first. So one seed gives many similar runs,
// and a failure may need several runs to appear again.
//
// Each client runs on the goroutine of its caller. Each crashed node has a goroutine that closes what is left of the node;
// Close waits for it.
package coretest
