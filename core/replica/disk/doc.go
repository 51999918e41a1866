// Package disk keeps what raft needs after a restart: the log, the term and the vote
// (raft-wal, in the folder wal/), the snapshots (in snapshots/), and the id of the cluster (in the file cluster.id).
//
//   - [Open] reads the whole folder before raft-wal opens it (start.go). It repairs the end of a write that a crash cut
//     off, and damage that has cost nothing. If entries are lost it returns a [Loss]: a node must not take part as if it
//     had never acknowledged them.
//   - Every read compares a checksum, and [Upkeep] finds and removes damage while the store is open.
//   - With a [Cipher] the entries and the snapshots are encrypted, see encryption.go.
//   - After the first write or sync that fails, the [Store] writes nothing more, see failure.go.
//   - A lack of file descriptors or memory is no such failure until it has lasted, see failure.go. [ReserveDescriptors]
//     keeps some descriptors for the log.
//   - Small appends bypass the page cache, see direct.go.
//   - [OpenFolder] reads the folder of a stopped node, and [Create] makes one from a backup.
//   - [Space] watches the free space of the disk.
//
// Each file named workaround_* makes up for one shortcoming of hashicorp/raft or raft-wal. It says what goes wrong without
// it, and when it can be deleted.
//
// Raft's main goroutine appends entries, its snapshot goroutine deletes old ones, and a goroutine of raft-wal makes the
// next log file. A lock in raft-wal lets one of them write at a time. Any goroutine may read.
package disk
