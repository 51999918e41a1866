// Package takeover turns the JetStream consumer of a program of release 0.10.0 into a subscription with the same name. The
// release that drops the embedded JetStream can delete it.
//
// A [Takeover] stands between the request for the next changes and the Grove server. If the subscription exists, or no
// consumer has its name, it only passes the request on. Otherwise:
//
//   - It serves the request from the consumer, as the old libraries did (serve.go, message.go). So the subscriber gets
//     changes that only the stream still has, and old and new processes share the work.
//   - It creates the subscription at the consumer's offset, and deletes the consumer (move.go). It waits with that until
//     the change log has all unread changes, the subscriber has acknowledged every gap, and no other process uses the
//     consumer.
//   - It deletes a consumer that a crash has left behind, or that an old process has created again (leftover.go).
//
// The package stores nothing. The offset is that of the consumer until the subscription exists, and what a process has
// been given is in its acknowledgement (receipt.go). So any member can answer any request, also after a crash.
//
// JetStream does not say who uses a consumer, so the package can miss an old process. That process then creates the consumer
// again, and gets a gap and the whole stream. No change is lost.
//
// Each consumer that may be left behind has a goroutine, which ends with [Takeover.Close].
package takeover
