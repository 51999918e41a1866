// Package snapshot answers the requests of NATS clients for a snapshot of a subtree.
//
// A reply is one page of JSON. It has nodes as they were at one zxid, says how to continue after it, and names the
// subject on which to ask for the next page. That subject leads to the same member. The client asks for each page, so a slow
// client fills no buffer.
//
// The package shows what the messages show, and needs no session. It does not publish to the stream: package publisher
// publishes the snapshot that follows a gap. Package nats runs it on every member, and package views for each login.
//
// # Why the client misses nothing
//
// The reply has the request with which package views continues after the snapshot's zxid; see [OfLogin].
//
// A client without an account may read the stream instead, so its reply also says where to begin there.
// The server first reads the end of the stream: the sequence number S, and the zxid P there. It then waits until its member
// has applied P, and takes the snapshot at a zxid Z >= P. The stream is in zxid order, so every change after Z comes after
// S. If the stream is behind the member, changes up to Z also come after S, and the client skips them by their zxid.
// While the stream rests or does not answer, S and P are 0.
//
// # Goroutines
//
// One goroutine answers all requests and owns the open snapshots. A queue hands it the requests of the clients in turn.
// The function that [Start] returns ends both.
package snapshot
