// Package spaces keeps the spaces of teams out of what all NATS clients share: the stream, the plain subjects, the bucket
// and the snapshots.
//
// [Hide] returns a host without them, from which all those parts read. [Whenever] tells the parts that hold earlier data
// when a subtree has become a space. Package views gives a team its own changes.
package spaces
