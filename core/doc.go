// Package core is one server of a cluster. [Node] wires the packages below it, and is the [sdk.Host] that frontends use. A
// program may import core to embed a server.
//
// # The way of a write
//
// Each frontend turns a request into an [sdk.Op], and calls Submit of an [sdk.Session], most through an [sdk.Caller]:
//
//	ZooKeeper   adapters/zookeeper/request.go: conn.submit
//	HTTP        adapters/http/data.go: nodes.putData, then put, doInheriting and caller.do
//	a plugin    sdk/plugin/remote_session.go sends it to the server's process, where border_session.go submits it to the
//	            limitedSession of plugins/limit.go, which checks the grant
//	etcd        adapters/etcd/internal/kv/writer.go: writer.write, then Store.Write; then as a plugin
//	NATS        adapters/nats/internal/service/requests.go: handler.serve, then session.Do; then as a plugin
//
// From there all writes go one way:
//
//	session/served.go       Served.Submit waits while the gate says that the session has too much or is too fast
//	session/write.go        Served.submitWrite asks for a verdict, at once or later (session/rejudge.go)
//	internal/gate/turns.go  Session.TryTurn asks package scheduler for a turn, while the write competes with others
//	internal/gate/judge.go  Session.JudgeEagerly runs the checks and the validators, and audits a refusal
//	session/write.go        Served.propose numbers the write and encodes a txn.Txn
//	proposer.go             proposer.offer gives it to replica.Log, through a failover.Sender; a majority commits it
//	machine.go              machine.Apply gets it on every member, and takes the lock of the state
//	internal/fsm/write.go   Machine.applyWrite checks its number and verdict; tree.Tree.Write does the rest
//	replies.go              replies.Changed sends the events; replies.Written audits the write and calls Served.Applied
//	session/deliver.go      the frontend takes the reply with Served.Next or Served.Poll
//
// The outcome of a write is known only from Apply, on the leader and on followers.
//
// # The parts
//
// The packages in core/internal hold the replicated state (fsm, store) and the services. Package gate has the rules for
// every request, package accounts decides what roles allow, and package login checks passwords and tokens. Package control
// receives every operator's request, and passes it to reconfig, migrate or backup. Package resume finds the events that a
// returning client has missed, and package backpressure slows down writes that NATS cannot keep up with. This package has
// the parts that serve sessions (opener, connections, sessionCore), and the chores, such as expiring sessions and deleting
// empty containers. wire.go connects them all, and questions.go says which part answers another member.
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
// state (compare.go), each open backup has one, and sessions have some that judge writes for them. Close ends all of them
// and waits. The packages replica, admit and session describe the goroutines that they start.
package core
