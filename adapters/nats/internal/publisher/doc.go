// Package publisher reads the change log of a Grove server and publishes each change to NATS.
//
// A [Publisher] makes one attempt at a time: it finds where to continue, and publishes until something fails. In an
// attempt, a follower reads the change log through a [Filter], has package message build each message, and passes it to a
// sink. The sink is a pipeline into a JetStream stream, or a plain NATS connection. If the change log no longer has the
// next change, the follower publishes a gap and then a snapshot of the tree. For subscribers with a filter, it repeats the
// gap on a subject that each consumer's filter matches, and publishes a deletion for each node that the stream shows and
// the snapshot lacks.
//
// The package neither connects to NATS nor retries, and does not decide which server publishes. Packages nats and
// accountstreams do that. The publisher stores no position: the last message of the stream says where to continue.
//
// # Why the stream has every change once and in order
//
// Let e1, e2, … be the changes in the order of zxid and index in the transaction. The change log returns them from any
// point, in order and without a gap. The invariant is that the stream holds a prefix e1..ek of them.
//
//   - A publisher reads the last message that any publisher has stored, which is ek, and the sequence number S of the last
//     message in the stream. It publishes e(k+1) with the expectation that S is still the last sequence number. The server
//     appends the message only if that is true.
//   - The publisher sends one batch at a time, and gets one answer for it. Message j of the batch, counted from 0, expects
//     the last sequence number S+j. It is also linked to message j-1 (appender.go). So when one message is lost, the server
//     rejects all later ones, even if a message of another program takes its sequence number.
//   - A second publisher, a suspended one or a killed one may still have messages in flight. They expect a sequence number
//     that is no longer the last, so the server rejects them.
//   - When the NATS server loses its latest messages, the stream is still a prefix. The next publisher reads a smaller k.
//
// Gaps and snapshots are published under the same rule. After an error the next attempt reads the end of the stream again.
//
// # Plain subscribers
//
// A plain subscriber hears each attempt to store a message. So an embedded stream has a second subject, which only the
// stream hears, for the messages that may have been sent before. A [Term] says which these are. Both subjects obey the
// rule above.
//
// While the stream rests, [Publisher.RunDirect] serves them without it, and builds only the messages that they subscribe to.
//
// # Removed messages
//
// An operator or Grove itself may purge messages. If they were the last ones, the position goes with them, but the stream
// still shows their number n. The publisher then skips the next n changes, and publishes a gap for them (removed.go). A
// power cut can leave the same picture. If the publisher cannot rule that out, it repeats the changes without outdated data
// (doubt.go).
//
// Under the ack policy all, a purge can acknowledge earlier messages. So the consumer gets a gap first (purge.go).
//
// # Consumers that fall behind
//
// A full stream drops messages that a consumer has not read. The publisher finds such consumers (laggards.go), and adds a
// gap that names them (behind.go). It saves their places in the stream for the next publisher (places.go).
// It also drops messages itself, when their subjects take too much memory (subjects.go). The subjects that no publisher
// has counted are exempt (exemption.go).
//
// # Replaced streams
//
// A stream that may replace another one begins above all earlier sequence numbers (numbers.go). So a reader that resumes at
// an old number starts at its beginning, and the publisher adds a gap for it (resumed.go, starts.go).
// A reader that starts beyond the end gets a gap there, or an error (rewind.go).
//
// # Damaged messages
//
// Package store cuts a damaged stream, so that it is a prefix again. If the NATS server was running with the damage, a
// subscriber may have been given the next message instead. The publisher then adds a gap and a snapshot (owed.go).
// The member that has asked for that gap checks that it comes (debts.go).
//
// # Foreign messages
//
// A foreign message is one that another program has published to the stream. The adapter's status counts them as "strays".
// The publisher accepts a message as its own only if its signature is valid, and skips all others, whatever their headers
// say. As long as other programs do not know the key, a foreign message cannot move the position forward, which would lose
// changes, or back, which would repeat them. Nor can it take the id that the next message expects: on a server where others
// may publish, ids contain a random salt.
//
// Foreign messages cost time. The publisher reads each one that follows its own last message, and resends a message for
// each one that arrives between two of its own. A program that publishes without ever pausing for a round trip can delay
// the publisher for as long as it continues. The stored changes are still correct. In a stream with a size limit, foreign
// messages displace old messages just as changes do.
//
// # Goroutines
//
// The caller's goroutine reads the change log and builds the next batch. A second one sends the batches, and a third one
// hears of new consumers. Both end before the attempt returns.
package publisher
