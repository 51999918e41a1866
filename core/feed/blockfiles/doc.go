// Package blockfiles does what the folders of the change log, the earlier revisions and the unread changes have in common.
// Each is a [Folder] of one [Disk]. Its owner has the format and the index, and decides what to write.
//
// The files of a folder belong to one member, decide no write, and are in no backup. They are synced only for a snapshot,
// because raft's log rebuilds what follows. So a disk that fails or hangs is reported in [Health], and stops nothing.
//
//	disk.go    divides the free space
//	folder.go  runs the writer, limits the readers, and syncs for a snapshot
//	health.go  watches for a disk that fails or hangs, and counts damage
//	scrub.go   has all blocks read from time to time
//	seal.go    compresses, encrypts and checks a block
//	damage.go  tells damage from other errors
//
// # Goroutines and locks
//
// [Folder.Run] calls the owner's writer, and has a second goroutine for the scrub. The locks of this package come last: an
// owner may hold its own, and none is held during I/O on the files or a call to the owner.
package blockfiles
