// Package changelog keeps the change log on disk, behind the feed.Window in memory. Package blockfiles seals, checks and
// syncs the files, and gives them their share of the disk.
//
// One goroutine, [Log.Run], appends the window's transactions in blocks, and deletes the oldest files. Apply never waits
// for it: the window retains what is not written yet. If the window cannot retain more, the files begin again after the
// hole.
//
// The files are synced only for a snapshot, because raft's log rebuilds what follows. Whenever the state gets another
// window, at a start too, [Log.Adopt] keeps the blocks that provably lead into that window, and drops the rest.
//
// Readers call [Log.Read] without the lock of the state. The lock of the state is taken before Log.mu, and neither is held
// during I/O.
//
// # Format
//
// The folder "changes" has the files, each named after the zxid after which it begins, as 16 hexadecimal digits. Fixed
// numbers are big-endian.
//
//	file
//	 0   4  magic "GCHG"
//	 4   1  version, 1
//	 5   1  length of the key's id, k; 0 for clear text
//	 6   k  the key's id
//	6+k  4  CRC-32C of the bytes before; blocks follow
//	block
//	 0   8  its transactions follow this zxid, which ends the block before
//	 8   8  zxid of its last transaction
//	16   8  time of that transaction
//	24   8  its size as Config.Bytes counts it
//	32   4  fingerprint of the last transaction of the block before
//	36   4  fingerprint of its own last transaction
//	40   4  number of transactions
//	44   4  number of changes
//	48   1  the kinds of its changes: bit 1 created, 2 changed, 3 deleted, 4 acl, 5 omitted
//	49   4  length of the content, n
//	53   4  CRC-32C of the content
//	57   4  CRC-32C of the 57 bytes before
//	61   n  content: the transactions, compressed with S2, then encrypted with the first 49 bytes as the context
//
// In the content, numbers are varints. A text is its length and its bytes; data has its length plus one, or 0 for null.
//
//	transaction  zxid, time and session, each as the difference to the transaction before; twice the number of changes, plus 1
//	             with a writer; the writer's address, number of users and users; the changes
//	change       kind; flags; version; path; data; then what the flags announce: owner, previous data, nine revisions, note, ACL
//	note         of the transaction, in its first change, from feature level 9 on: message, marker, reverts and backTo
//	ACL          number of entries, 0 if unknown; of each the permissions, scheme and id. It holds for the private changes
//	             from this one on. For the change of an ACL it has the new entries, an empty one, and the former.
//	             From release 0.10.0 on, another flag announces the number of an earlier ACL of the block instead, from 0.
package changelog
