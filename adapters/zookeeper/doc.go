// Package zookeeper serves the ZooKeeper client protocol. It has a listener, and opens a session of the host for each
// connection.
//
// It decodes requests, submits them to the session, and writes the replies and events that the session returns. Nodes,
// watches, permissions and the order of operations belong to the host. The records of the protocol are in sdk/shared/wire.
//
// # The reader and the writer of a connection
//
// The reader does the handshake. Then it decodes and submits all requests that one read of the socket has returned. It
// takes the replies that the session has ready by then and writes them itself, so a read request needs no other
// goroutine. The writer waits for messages that other goroutines put into the session's outbox, which are events and
// replies to writes, and writes them. Both goroutines write through the connection's outlet. Its lock makes taking
// messages from the session and writing them one step, so the socket has the order of the session.
//
// A connection starts its writer only when it is busy, when its client reads slowly, or when it ends. Until then
// goroutines that all connections share do the writer's work (sharedwriters.go).
//
// While the session holds the reader up, a timer answers the pings behind it (earlypings.go), and another goroutine reads
// ahead to find them.
//
// If the session does not implement sdk.Poller, the writer alone receives messages, through Next.
//
// The reader ends when the socket or the session ends. It closes the session, which ends the writer. The writer ends with
// the session or after the last reply. It closes the socket, which ends the reader. When the context of Serve ends,
// another goroutine closes the listener and every socket; if the member stops, it first drains them (drain.go).
// Serve returns when all goroutines have ended.
//
// If the client was told of events, the server finds out at the end of the connection which of them it has read
// (confirm.go). Then the reader closes the socket, after the client has closed its side or a short time has passed.
//
// # When a connection is closed
//
// The server closes a connection after the reply to closeSession, to a failed login, to an unknown operation, and to any
// other request that failed and whose reply clients ignore, such as setWatches. It closes a connection without a reply in
// these cases:
//
//   - a frame is too long or has no header; setWatches and the requests of ClickHouse have higher limits;
//   - the client has seen a later state than this server has;
//   - the server does not serve clients;
//   - the first frame does not arrive in time;
//   - the client does not read, or the host's gate gives it up because it holds too much memory;
//   - there are too many connections, or a login would give its user too many sessions.
//
// If the session has expired, the server answers with an empty session, as ZooKeeper does, and then closes the
// connection. It logs errors of clients, at most one line a second for each address.
//
// # Four-letter words
//
// A client can send a word such as "ruok" in place of the first frame. Read as the length of a frame, the word is far
// over the limit, which is how the server recognizes it. The reader of the connection gets the answer from
// internal/monitor, sends it, and closes the connection.
//
// # Other packages
//
//   - internal/stats counts what connections do, and internal/monitor reports it: four-letter words, AdminServer and Top.
//   - internal/cookie packs the xid and the arrival time of a request into the number that comes back with the reply.
//   - internal/x500 formats the name in a client's certificate.
//   - sasl and kerberos check logins.
package zookeeper
