// Package nats publishes every committed change of the tree to NATS: one message for each
// change, with the subject <prefix>.<kind>.<path> and the new data as its body. Without the address of a NATS server it
// starts an embedded one.
//
// The adapter is an [sdk.Frontend]. "grove serve" runs it as a plugin process, so the change log (core/feed) reaches it
// through packages plugins and sdk/plugin. It needs only the change log. If it may open sessions, it also elects one server
// to publish, and reads the tree after a gap. This package holds the [Settings], connects to NATS, and starts, retries and
// restarts the parts. The parts are the packages below internal.
//
// # Accounts
//
// Two things are called an account. A Grove account is a user, and each of its passwords and tokens is a login. A NATS
// account is a separate set of subjects and streams. The embedded server has three kinds of those for changes:
//
//   - The global account has the shared stream, the bucket, and the clients without a Grove account.
//   - A login account has the clients of one login at one member, and stores nothing.
//   - A stream account has one stream of a Grove account, and no clients. Login accounts import JetStream from it.
//
// # From a change to its readers
//
// Each way begins at the change log. Except in the bucket, package message gives a change its subject, headers and body:
//
//	change log
//	├─ spaces ─┬─ publisher ─ shared stream ───────────────── 1. consumer
//	│          ├─ publisher ───────────────────────────────── 2. plain subscriber without a Grove account
//	│          └─ kv ─ bucket ─────────────────────────────── 3. watcher of the bucket
//	├─ fanout ─┬─ views ───────────────────────────────────── 4. plain subscriber or follower with a Grove account
//	│          └─ accountstreams ─ publisher ─ own stream ─── 5. consumer of a Grove account
//	└─ token ──── publisher ─ stream ──────────────────────── 6. a team's reader at an external server
//
// The ways differ in who publishes, and in whose rights apply:
//
//  1. Package spaces leaves out the spaces of teams. One member runs package publisher, which continues after the
//     stream's last message, and stores every change once and in order. Package leader chooses the member that leads an
//     embedded stream. For an external server, the members compete for a lock of package treeclient (publish.go).
//  2. These subscribers hear what that publisher sends to the stream. With [Settings.Rest] there is no such stream until a
//     client uses it, and Grove's leader sends only what they subscribe to (direct.go). It sleeps in package fanout while
//     other nodes change. At the first use, package backlog fills the stream through package restore, while package hold
//     keeps the JetStream requests waiting.
//  3. Package kv runs beside that publisher, reads only its subtree's changes, and stores only the present values.
//  4. At the client's own member, package views reads with the login's rights. It publishes into the login account, and
//     answers the requests to follow. While nothing that it wants changes, it sleeps in package fanout, which watches the
//     change log once for all sleepers.
//  5. The core records which streams exist, and which one a login gets. Package accountstreams creates each in its stream
//     account, and runs a publisher with its rights at the member that leads it. That publisher sleeps in package fanout
//     too. Package views attaches the login account to the stream account.
//  6. With [Settings.Token], package token gives the publisher of way 1 what that token may read, also in spaces.
//
// A reader that needs the present nodes first asks package snapshot, whose reply says where to continue on way 1 or 4.
// Package service answers the requests for the status and for nodes.
//
// When rights change, package rights decides whether a stream needs a purge or a gap. Package eraser removes the old
// values of a node that has become private. Package fence disconnects the former logins of a stream before that reads more.
//
// # The NATS server
//
//   - Package embedded runs it, and package store checks, repairs and converts its files.
//   - With [Settings.Rest], its JetStream is off until a client sends it a request (rest.go, activator.go), and stops after
//     its last consumer (unused.go). Only ways 1, 3 and 5 need it.
//   - Package cluster joins the members' servers into one NATS cluster, and package relay carries their connections.
//   - Package failover shortens the consumers' pause when a member goes. Package outage says when clients must leave one.
//   - Package health checks that changes reach the stream and its copies. Package consumers monitors and manages
//     subscriptions and consumers. Package takeover turns the consumer of an older library into a subscription.
//   - Package consumers also saves durable consumers in the tree, and declares them again in a replaced stream.
//     Package missing ends the pulls for the consumers that were not saved.
//
// Packages jsapi, queue and wire hold code that several parts share. Package asyncapi describes the messages.
//
// # Goroutines
//
// The goroutine of Serve runs the publisher. The mirror, each lock, each session, the NATS client and the embedded server
// have their own, and so do the checks of that server's health. Serve stops them before it returns.
package nats
