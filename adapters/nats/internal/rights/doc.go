// Package rights keeps each stream in line with what its owner may read.
//
// One [Record] describes a stream: its owner, its paths, and a [Version] of its rights. The stream's metadata has the
// version with which it was last published. [Decide] compares the two, and is the only code that chooses:
//
//   - A stream that may read less gets a purge, unless it is on an external server.
//   - A stream that may read more gets a gap and a snapshot, because its publisher has left out changes. If its metadata
//     says what it could read before, [GainOf] limits the snapshot to the other nodes.
//
// [Apply] carries that out before a publisher starts. Packages accountstreams and token restart their publishers when the
// record changes. The shared stream's publisher keeps running, so [StartPurges] works beside it. That stream stores no
// version, and gets no gap when a space is removed.
//
// A record leaves out ACLs. Their changes are in the change log and get messages, and package eraser removes what they hide.
//
// # Goroutines
//
// StartPurges has two, which the function that it returns ends.
package rights
