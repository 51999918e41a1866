// Package leader decides which member publishes to an embedded stream, and keeps plain subscribers from hearing a change
// twice.
//
// In a NATS cluster the member that leads the stream publishes, so a message reaches the stream without crossing the
// network. Package nats runs one [Member] for each run of the embedded server. It stands by until its server leads, and
// then begins a [Term] for one attempt of package publisher. A standalone server has terms too, and is a majority of one.
//
// The stream does not depend on this package: it has every change once and in order however many members publish.
//
// # Why plain subscribers never hear zxids go back
//
// A plain subscriber hears what is sent to the stream's subject, stored or not. So the publisher sends what may have been
// heard through a private subject, and the members keep in their [Ledger] how far that reaches:
//
//   - Before the publisher sends a batch to the public subject, a majority of the stream's members notes its last position.
//   - A term begins with a claim. Each member answers with what it has noted, and from then on refuses notes of other
//     terms.
//   - A member that has restarted has lost its notes. It may have noted any transaction that is older than its process.
//   - A change is new if a majority has not noted it, because two majorities share a member.
//
// A subscriber misses the batch that was noted and did not reach it. It can hear a batch late, and so out of order, only
// if the publisher's process is suspended between the note and the batch, until another has taken over. A member notes
// nothing while it moves its own streams into the NATS cluster, so a term relies on those that answer if they are too few.
//
// # Handing over
//
// The leader asks the other members how far their change logs reach. It passes the stream to one of them if its own log
// stays behind, or lacks changes that the other has.
//
// # Goroutines
//
// The connection's goroutines answer the other members until [Member.Close]. Those of a term end with [Term.End].
package leader
