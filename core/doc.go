// Package core is one server of a cluster. [Node] wires the packages below it, and is the [sdk.Host] that frontends use. A
// program that wants a whole server, with its ports, modules and NATS, imports cmd/embedded instead: no release
// keeps this package or those below it compatible.
//
// The outcome of a write is known only from Apply, on the leader and on followers. DESIGN.md follows a write through the
// files, and names the parts.
//
// # Order
//
// Apply holds the write lock of the state once for a batch of entries. For each transaction, in order, it changes the tree,
// puts the events into the outboxes of the sessions that watch, appends to the feed, and puts the reply into the outbox of
// the writer. A read takes the read lock, registers its watch and puts its reply into the outbox before it releases the
// lock. So a client never sees changed data before the event of a watch that it holds.
//
// # Time
//
// Nothing that is replicated depends on a local clock: the leader writes the time into each entry. Only the leader decides
// that a session has expired, by its own clock. It proposes the expiry like a write, and Apply checks it again. Package
// leasetime does the same for the leases of clients.
//
// # Locks
//
// They are taken in this order: the lock of the state (store.Store), the lock of one session, connections.mu, and then the
// locks inside the other parts. The log calls the server without holding a lock.
//
// # Goroutines
//
// Node.start begins the goroutines that run as long as the server. In addition, one at a time computes a digest of the
// state (comparer), each open backup has one, and sessions have some that judge writes for them. Close ends all of them
// and waits. The packages replica, admit and session describe the goroutines that they start.
package core
