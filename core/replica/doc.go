// Package replica is a replicated log on hashicorp/raft and raft-wal: every node applies the
// records that any node proposes, in one order. It does not know what the records mean. Its only caller is the node in
// package core, which implements [Machine].
//
//	package             job
//	replica             propose, order, apply, and follow changes of the leader
//	replica/peer        the port between nodes: connections, TLS, raft's messages, forwarding streams
//	replica/membership  bootstrap, join, return after data loss, add, promote, remove
//	replica/disk        the log and the snapshots on disk: open, check, repair, read a stopped node's folder
//	replica/batch       the records in one raft entry
//	replica/cluster     members, and the id of a cluster
//	replica/internal    the checksum of an entry
//	replica/raftlog     the log messages of hashicorp/raft
//	replica/model       no Go code: a model of the commit rules for spin
//
// # The parts of a Log
//
// [Log] opens and closes its parts, and passes each call to one of them. No part knows the Log.
//
//	type        job
//	proposals   pass the records of this node to its route
//	router      make and close routes as the leader changes
//	proposer    on the leader: pack records into entries
//	leadership  on the leader: take the streams of the followers, and confirm their reports
//	raftNode    start, tune and end hashicorp/raft
//	fsm         apply committed entries to the machine
//	reporter    have the leader confirm reports
//	reads       bring this node up to date without a write
//	rounds      group the calls of reads, and let their rounds overlap
//	quorum      on the leader: prove that it still leads
//	watchdog    find troubles
//	copier      copy the state of the leader
//	pauser      halt and resume a node without room
//	space       measure the disk
//	scrubber    find and repair damage
//	donor       give entries to a member that has lost its own
//	retirement  find out whether a rescue has replaced the cluster
//	notices     tell the other members of a stop and a start
//
// # How a record is written
//
//  1. [Log.Propose] takes the record. On the leader it goes to the [proposer]. On a follower it goes to a peer.Forwarder,
//     which sends it to the leader, where [leadership] passes it to the same proposer.
//  2. The proposer packs all records that arrive while an entry is being written into the next entry, and gives it to raft.
//     It may first wait for the writers of the last entry. At a distance, entries overlap (pacing.go).
//  3. Raft appends the entry to the log (disk.Store). At the same time peer.Transport sends it to the followers
//     (peer/early_append.go).
//  4. When a majority has written it, raft commits the entry. The leader applies it, and tells the followers that it is
//     committed (peer/commit_notices.go).
//  5. The [fsm] of every node unpacks the records and calls Machine.Apply. Only there is the outcome of a record known. A
//     follower does that while it still writes the entry to its own disk ([earlyApply]).
//
// # Order and loss
//
// The records of one node enter the log in the order in which the node proposed them, and none is skipped. To ensure that,
// a node sends them along one [route] at a time, which belongs to one leader and one term. When any part of a route fails,
// the route takes no more records, and Machine.Lost is called before the node uses another route. Three rules keep the
// order:
//
//   - The proposer gives raft an entry only when the entry before it is in the leader's log, and stops at the first error.
//   - A leader closes the older stream of a follower, and processes what it has received of it, before it accepts a new
//     one.
//   - The records of an entry take effect only in the term in which they were packed (package batch).
//
// A record that Machine.Lost reported may still be applied later, because it can be in the logs of other nodes. A caller
// that needs to know numbers its records.
//
// # Disk failure
//
// After the first write that fails, the node writes nothing more, leaves raft, and reports the error in its [Status]. The
// other nodes continue without it. It takes part again after a restart.
//
// # Damage
//
// A running node repairs damaged files from its state in memory. A node that starts and has lost entries gets
// them from the leader (damage.go).
//
// # Trouble
//
// A heartbeat does not prove that a node is well. So every node has the leader confirm a report twice a second
// (reporter.go, leadership.go), and a watchdog looks at the disk, the commits and these confirmations (trouble.go).
// A node with a [Trouble] drops its route, which makes the machine close the connections of its clients. A
// leader also falls silent, so that the others elect another one.
//
// # Data that cannot be applied
//
// A node that cannot read an entry of a newer version, or whose state differs from that of the others, applies nothing more
// and does not serve. It keeps its log and its vote. Another goroutine replaces a wrong state (halt.go).
//
// # Goroutines
//
// The router, the reporter, the watchdog, the copier, the pauser and space have one each; the scrubber has two. Only the
// router's calls Machine.Lead, Follow and Lost. One more applies entries early, and one takes a snapshot when the log has
// grown. Reads have one for each round. Those of the other packages are described there. [Log.Close] ends all of them,
// except for one that waits for an entry that raft has forgotten after a disk failure (hashicorp/raft, issue 498).
//
// Each file named workaround_* makes up for one shortcoming of hashicorp/raft, and says when it can be deleted.
package replica
