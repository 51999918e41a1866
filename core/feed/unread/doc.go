// Package unread reads the changes of subscriptions, and keeps those that are still unread when the change log drops them.
//
// [Keeper.Read] takes the changes after a position from the first source that has them:
//
//  1. the member's files of unread changes,
//  2. its change log,
//  3. another member, which looks in the same two places.
//
// Each read applies the reader's present permissions, so a revocation needs no purge.
//
// # Retention
//
// Before the change log deletes a file, it asks [Keeper.Release]. The keeper then copies from that file what subscriptions
// have yet to read. Subscriptions with the same [subscriptions.Selection] share a backlog: a run of blocks that reaches
// from their oldest offset to the change log, without a hole. A backlog has only what its reader may read, so no other team
// can push changes out of it. Beyond Config.Bytes, and beyond Config.Age, it loses its oldest blocks.
//
// A member whose change log begins too late, as after the loss of its disk, fills its backlogs from the other members.
// [Keeper.Complete] reports when it has done so.
//
// A change of an ACL hides the earlier changes of its node from those whom it shuts out. The state knows only those in the
// change log, so a backlog has them as entries too, if it has an earlier change of their node.
//
// # Format
//
// The directory "unread" has one file for each block. Its name has these parts, in hexadecimal and separated by hyphens: the
// digest of the selection; the zxid and the index at which the block begins, and those at which it ends; its size as
// Config.Bytes counts it; the zxid and the time of its first entry; its number of entries that shut the reader out. So a
// rename extends a block over changes that the reader does not get.
//
//	 0   4  magic "GUNR"
//	 4   1  version, 1
//	 5   1  length of the key's id, k; 0 for clear text
//	 6   k  the key's id
//	6+k  4  CRC-32C of the bytes before
//	10+k 4  CRC-32C of the content, big-endian
//	14+k    content: the entries in Go's gob format, compressed with S2, then encrypted with the digest as the context
//
// The file "erased" has a zxid in decimal, up to which the member keeps no changes; see [Keeper.Load].
//
// # Goroutines and locks
//
// Only the goroutine of [Keeper.Run] writes files and replaces backlogs. The lock of the state is taken before Keeper.mu,
// and neither is held during I/O.
package unread
