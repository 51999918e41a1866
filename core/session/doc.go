// Package session keeps the sessions of clients. It numbers, encodes (core/state/txn) and proposes
// their writes, answers their operations in order, and finds the sessions that have expired. It has three types for three
// views of one session:
//
//   - [Table], from core/session/sessiontable, is replicated: the sessions, their passwords, time-outs and epochs, and the
//     number of the next write of each. It is pure and changes only through Apply.
//   - [Served] is a session that this node serves: the operations that wait, and the outbox of replies and events. It
//     implements [sdk.Session].
//   - [Tracker] belongs to the leader: it notes when each session was last heard of, and finds the ones that have expired.
//
// # Order
//
// A client gets the replies to its operations in the order in which it sent them, and gets an event before any reply that
// shows the change. Two rules ensure this. A read is answered at once, under the read lock of the node's state, if no
// operation of its session waits; else it joins the queue. Everything that is answered later is answered by Apply, under
// the write lock, in the order of the queue.
//
// # Limits of a session
//
// Submit waits while a session has too many unanswered operations, or too many bytes in waiting operations and their
// replies. One more operation may be of any size. The size of a read's reply is estimated when the read joins the queue.
// Reads whose reply cannot be estimated do not join it: Submit waits until no earlier operation is left. If the log has no
// room for a write, Submit waits for that too, without holding a lock, and the write keeps its place. While Submit waits
// for the log or for a write of the session, and not for the client to take its replies, the session counts as heard.
//
// The gate (core/limits/gate) can allow less, for the sake of other clients. The session tells it what it holds.
//
// # Lease
//
// Submit also waits while this node does not know that the session is alive in the cluster; see core/session/lease.
//
// # A lost write stops the later ones
//
// Each write has the epoch of its session, which increases with every resumption, and its number within that epoch. Apply
// accepts number n+1 only after number n. So when a write is lost on its way to the leader, every node refuses the later
// writes of the same connection, and the connection is closed. That is the last defence: after a change of the leader,
// core/session/failover proposes the lost writes again before any later one.
//
// # Goroutines
//
// A Served starts one goroutine at most. It judges the writes that must be judged again, that take long to judge (see
// [Core].JudgeLater), or that wait long for their turn. It also takes the renewals of leases to the leader. It ends
// with the last of them or with the session. A write that it is judging at that moment is given up. The node waits for the
// goroutine when it closes.
//
// Locks are taken in this order: the state of the node, then Served.mu, then Tracker.mu. No lock is taken under Tracker.mu.
package session
