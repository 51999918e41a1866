// Package peer carries all messages between the members of a cluster. One listener takes
// several kinds of connections, told apart by their first byte:
//
//   - raft's own messages ([Transport], with hashicorp/raft's NetworkTransport);
//   - append streams: the leader sends new entries and commit notices to a follower (append_stream.go);
//   - forwarding streams: a follower sends the records that its clients propose to the leader ([Forwarder],
//     [FollowerStream]);
//   - report streams: the leader confirms what a follower reports about its clients ([ReportStream]);
//   - question streams: a member asks for the term of another, or for the leader's read index ([Questions]);
//   - call streams: every question that the parts of a server ask another member, by name ([Port.Call]);
//   - requests about the members, also of a node that is none yet: join, change them, report progress ([Port.AskMember]);
//   - snapshots of the leader for a node whose state is wrong ([Port.SnapshotOf]);
//   - entries for a node whose log is damaged ([Port.EntriesAt]);
//   - links, which the frontends of two nodes use as they like ([Port.LinkTo]).
//
// A connection between members names the cluster, its sender and its receiver. A node refuses one that is meant for another
// cluster or another member before raft or a handler reads a message (greeting.go).
//
// A node runs beside nodes of the release before during a rolling upgrade, so the bytes of the protocol must not change;
// tests compare them with those of that release. A node refuses those below feature.Floor (releases.go).
//
// Every write on several nodes goes through two additions to raft. The leader sends an entry to the others while it writes
// the entry itself (early_append.go), and announces a commit at once (commit_notices.go). The
// follower notes both before raft reads them (received.go). Both travel on the append stream.
//
// A follower whose client waits can tell by itself that an entry is committed (stored_notices.go).
// Every transfer ends when the other member falls silent (silence.go).
// An idle leader delays the messages that say nothing new (idle.go).
//
// Each file named workaround_* makes up for one shortcoming of raft. It says what goes wrong without it, and when it can be
// deleted.
//
// # Goroutines
//
// A Port has one goroutine that accepts, and one for each connection until the connection is handed to raft or ends. A
// Forwarder has two. A Transport has one that passes messages on to raft, which ends with the port. While this node
// leads, the Transport has two for the append stream to each other member, and that member has two as well. One more for
// each voter sends the heartbeats of Transport.HeartbeatNow.
// One of the Port keeps the addresses of host names (dial.go).
// Port.Close, Forwarder.Close and Transport.StopLeading end them.
//
// An attached Transport also has one that campaigns for a removed node (workaround_removed.go), and one for each snapshot
// that raft is receiving. Transport.Close ends them.
//
// # Security
//
// Without TLS, any program that reaches the port can act as a member: raft has no other protection.
package peer
