// Package restore creates a JetStream stream from an archive, as "nats stream restore" does.
//
// nats-server keeps the messages of an interrupted restore, and then shows them as an ordinary stream. So [Transfer]
// creates the stream with a mark in its metadata, and [Finish] removes the mark when a majority of the replicas has all
// messages. A stream with the mark is not [Complete]: the caller must not publish to it or let clients read it. Unless its
// restore still runs, the caller deletes it and starts again.
package restore
