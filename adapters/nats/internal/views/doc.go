// Package views gives each NATS client with an account of Grove the nodes that this account may read.
//
// A view belongs to one login, which is a password or a token, and to one member. Its clients share a NATS account of
// package embedded, where the usual subjects show the login's own part of the tree:
//
//   - A relay publishes each change that the login may read and a client subscribes to, with its data (relay.go).
//   - The request follow returns those changes from any place in the change log (follow.go). A copy's request gets a gap
//     when the login's rights differ from those of its snapshot (readable.go).
//   - Packages service and snapshot answer their requests with the login's identities (host.go).
//
// The relay and a waiting request sleep in package fanout until a node changes that they want.
//
// The Grove server decides what a login may read, at each read. A view stores nothing, so no copy outlives a right. It
// starts with the login's first client, and ends with the last one or with the login. Of the shared stream and bucket,
// the package only decides whether a login reaches them (view.go, admin.go). A login with a stream of its own reaches
// that instead (streamlink.go).
//
// [Shared] answers the same request follow for all clients without an account, with what the publisher shows (shared.go,
// published.go). Any member may get such a request, so a member refuses it during an outage, or if it is behind the copy.
//
// # Goroutines
//
// Each view has one for its relay, one that waits for the end of its login, one for each waiting request to follow, and
// those of its two connections, of watchAdmin and of packages service and snapshot. One more looks for unused views while
// there are any, and one follows the streams of accounts for a goroutine of each view. [Views.Close] ends them all.
// The view of Shared has one, which waits for other rights.
package views
