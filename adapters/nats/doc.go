// Package nats publishes every committed change of the tree to NATS: one message for each change, with the subject
// <prefix>.<kind>.<path> and the new data as its body. Without the address of a NATS server it starts an embedded one.
//
// The adapter is an [sdk.Frontend]. "grove serve" runs it as a plugin process, so the change log (core/feed) reaches it
// through packages plugins and sdk/plugin. It needs only the change log. If it may open sessions, it also elects one server
// to publish, and reads the tree after a gap. This package holds the [Settings], connects to NATS, and starts, retries and
// restarts the parts. The parts are the packages below internal.
//
// This package is meant for Grove's own use. It is importable only so that programs for earlier releases keep working.
//
// # From a change to a message
//
//  1. Package embedded runs the NATS server, unless the settings name an external one. In a Grove cluster, package cluster
//     joins the members' embedded servers into one NATS cluster, and package relay carries their connections.
//     With [Settings.Rest] the shared stream waits for its first JetStream request. Until then one member sends what
//     plain subscribers want, and stores nothing (direct.go). Package backlog then fills the stream through package restore,
//     while package hold keeps the JetStream requests of the clients.
//  2. If several Grove servers share an embedded stream, package leader lets the one publish that leads it. For an external
//     server, this package elects one with a lock from package treeclient.
//  3. On that server, package publisher reads the last message of the stream to learn where to continue, and follows the
//     change log from there. When the core commits a write, the publisher receives its changes.
//  4. Package message turns each change into a subject, headers and a body, and signs it.
//  5. Package publisher sends the message, so that the stream stores it only directly after its predecessor. Its package
//     comment explains why the stream has every change once and in order.
//  6. The NATS server delivers the message to the subscribers.
//
// More parts run beside the publisher. Package kv mirrors a subtree in a key-value bucket. Package service answers
// requests for the status and for nodes. Package health checks on every member that changes reach the stream and its
// copies. Package snapshot gives a client a subtree and its place in the stream. Package eraser removes the old values
// of private nodes from the embedded stream.
// Package spaces keeps the spaces of teams out of all these. Package views gives a client with an account its own changes.
// Package fanout watches the change log once for all logins and streams of accounts, and wakes those that want a change.
// Package token lets a publisher carry what one token may read.
// Package rights decides for every stream whether a changed right needs a purge or a gap.
// Package accountstreams keeps the streams that accounts have for themselves. Package consumers monitors and removes
// consumers. Package hold lets the JetStream requests of clients wait for the stream, and passes them on through package
// wire. Package store checks and repairs the files of the embedded server, and changes their key.
// Package failover hands the consumers of a stopping member over, and deletes the ordered ones of a member that is gone.
// Package outage says when the clients must go to other members.
// Package jsapi holds the timeouts and error checks that all users of JetStream share.
//
// # Goroutines
//
// The goroutine of Serve runs the publisher. The mirror, each lock, each session, the NATS client and the embedded server
// have their own, and so do the checks of that server's health. Serve stops them before it returns.
package nats
