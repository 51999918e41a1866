// Package disktest simulates disks that fail and lose power. It is for tests of the
// replicated log.
//
//   - [Disk] keeps the files of a log in memory. It behaves like a disk behind the cache of the kernel.
//   - [MetaStore] is the file in which raft-wal keeps the list of the log's files, and raft its term and vote.
//   - [UseMemory] keeps the real files of tests in memory, where a sync takes no time.
package disktest
