// Package revisions keeps the earlier revisions of the keys in counted subtrees, until a client compacts them. It stores the
// events of each revision with the values that they have replaced. The keys at a revision are the tree with all later events
// undone, so the package holds no key in memory.
// An event leaves a large new value to the next event of its key (deferred.go).
//
// An index tells which keys the events have changed, so a reader need not look at all of them (index.go). It is made from
// the blocks after the first read of an old revision since the start, and a reader gets the same answer without it.
//
// Apply appends the events to a block in memory, and waits for the disk only within a large revision (large.go). Each
// full block becomes a file. Package blockfiles seals, checks and syncs the files, and gives them their share of the disk.
//
// Whenever the state is replaced, at a start too, the archive keeps the blocks whose zxids belong to that state. It fills a
// gap from the change log in memory, or else from another member. All members have the same events in the same order, but
// end their blocks at different places, so blocks may overlap.
//
// # Goroutines and locks
//
// [Archive.Run] writes, deletes and checks the files, and has a second goroutine for the index. [Archive.Fetch] asks the
// other members. The lock of the state is taken before Archive.mu, and neither is held during I/O, except the
// state in a large revision.
//
// # Format
//
// The folder "revisions" has a file for each block, named after its root and its first position. A position is a revision
// and a number of events of the next one. Fixed numbers are big-endian.
//
//	 0   4  magic "GREV"
//	 4   1  version, 1
//	 5   8  the root: a hash of its path and its czxid
//	13  16  the position at which the block begins
//	29  16  the position at which it ends
//	45  16  the zxids of its first and its last transaction
//	61   4  CRC-32C of the content
//	65   1  length of the key's id, k; 0 for clear text
//	66   k  the key's id
//	66+k 4  CRC-32C of the bytes before
//	70+k    content: the events, compressed with S2, then encrypted with the first 61 bytes as the context
//
// In the content, numbers are unsigned varints, and a text is its length and its bytes.
//
//	event  revision; key; the value after it; the value before it
//	value  writes; unless that is 0: created, modified, lease and data
//
// From release 0.10.0 on, the value after an event may have 0 for modified. Its data is then the CRC-32C of the real data.
//
// The files named *.index have the leaves of one summary each, compressed and encrypted like a block. Only the process that
// has written one can read it. A start deletes them.
package revisions
