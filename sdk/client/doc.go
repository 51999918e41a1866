// Package client is a client for servers that speak ZooKeeper's protocol: Grove and ZooKeeper itself.
//
// A [Client] is one session. It connects to any of its servers and keeps the session alive. When a connection breaks, it
// resumes the session with its watches on another connection. Every call takes a context and waits for the reply. Calls
// of several goroutines share the connection, and are sent in the order in which they were made, without waiting for each
// other.
//
// The client sends nothing whose context has ended, also if it ends while the call waits for a connection or in the queue.
// It cannot take back what it has begun to write to the connection.
//
// A call that waits for a connection has not been sent. If the connection breaks before the reply arrives, the client
// sends a read again on the next connection, until the context of the call ends. It sends a write once: the call returns
// an error that wraps [ErrUnknownOutcome], and the caller has to find out whether the write took effect.
// [Client.CreateProtected] does that for the creation of a node. A Grove server that stops says which requests it has not
// carried out, and the client sends those to the next server, in any order.
//
// [Client.State] tells whether the session has a connection, [Client.Await] waits for it, and [Client.AliveUntil] is the
// time until which the session cannot expire. When the session has expired or was closed, the client ends with it: every
// call fails, every watch ends, and [Client.Done] is closed. [Run] opens a new session then.
//
// The client leaves a server that has sent nothing for two thirds of the session timeout. That keeps the session, but is too
// late for a lock. So once a program has called AliveUntil, as every hold of package recipes does, the client checks the
// health of the servers when a reply is late. It moves after about a third of the timeout if only its own server fails.
// DESIGN.md has the times.
//
// The client logs in on each connection, with the secret that [Config.RenewAuth] has then. It ends when a server refuses
// that secret, or when servers have broken off its logins for a session timeout. So it does not keep alive a session
// that it cannot use.
//
// A read can leave a watch that fires once. [Client.Watch] leaves one that stays, also for all nodes below a path.
// It gets [EventLost] when it may lack events. [Client.Cache] keeps a copy of a node and of all below it in memory.
//
// Errors name the operation and the path, and wrap an [sdk.Code]: "create /a/b: node does not exist". If a validator
// has refused a write, the error also wraps an [sdk.Refusal] with the name of the rule and its reason; [Config.OnWarning]
// gets warnings. In a cluster with accounts, that of a read or a write also names the role or the permission that is
// missing.
//
// A client has three goroutines. The first makes connections and reads, the second writes and sends pings, and the third
// watches for a silent server. Each cache and each health check has one more, and so has each removal of a lasting watch
// or of a node whose creator has given up.
package client
