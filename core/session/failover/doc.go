// Package failover carries the records of one member through a change of the leader, so that its clients see only a delay.
//
// A [Sender] remembers each record from its proposal until the member applies it. When the member loses its route to the
// leader, a hold begins:
//
//  1. New records wait, and the member keeps its clients.
//  2. On the next route the sender proposes a mark. The log keeps the order of a member's records across routes, so a record
//     that is not applied before the mark is never applied.
//  3. When the member has applied the mark, the sender proposes the remaining records again, in their order. The hold ends.
//
// So each record takes effect once.
//
// The sender gives up if no leader comes in time, or if the member is unwell. The member then closes the connections of its
// clients, which look for another one. It does the same when it loads a snapshot, which does not tell what became of a
// record.
//
// A planned [Handover] begins the same hold earlier, so that no record is in flight when the leader changes.
//
// # Goroutines
//
// [Sender.Run] has the only lasting one. Those of a handover end with its call.
package failover
