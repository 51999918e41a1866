// Package accountstreams keeps the streams that accounts have for themselves. Each lives in an embedded.StreamAccount,
// under the name of the shared stream, and holds what its sdk.Stream.Reader may read.
//
// The Grove server records which streams exist. On each member a [Keeper] makes NATS follow that record:
//
//   - It opens each stream account at its server (keeper.go).
//   - On the leader of the NATS cluster it creates and deletes the streams, and gives them their replicas (reconciler.go).
//     Package backlog fills a new stream (fill.go).
//   - It runs package publisher for each stream that its server leads (feeder.go).
//   - When a stream may read less or more than before, it has package rights purge it or give it a gap.
//   - Before a stream reads more, it has the members disconnect the logins that have lost that stream (widened.go).
//
// A stream has no open feed while nothing changes below its paths. Package fanout wakes it (feed.go).
//
// Package views connects the clients to their streams. Packages cluster, failover and store move, hand over and repair these
// streams like the shared one.
//
// # Goroutines
//
// A Keeper has one for the record, one for the leaders and one for the reconciler. Each feeder has one, two
// that wait for another scope, and that of its publisher. Package missing has some after a stream is added or removed.
// The function that [Keeper.Start] returns ends them all.
package accountstreams
