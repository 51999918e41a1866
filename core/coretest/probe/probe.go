package probe

import (
	"io"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"
)

// Probe observes one node from its start to its end. Any goroutine may call it.
type Probe interface {
	// WrapMeta returns the store that the node uses for its term, its vote and its list of log files.
	WrapMeta(types.MetaStore) types.MetaStore

	// Opened reports the log that the node has found on its disk.
	Opened(raft.LogStore)

	// Append calls write, which appends the entries to the log, and Delete calls write, which deletes a range of it. Both
	// run one write at a time. raft-wal does that too, but with a mutex, and the clock of testing/synctest stops while a
	// goroutine waits for a mutex.
	Append(entries []*raft.Log, write func([]*raft.Log) error) error
	Delete(from, to uint64, write func(from, to uint64) error) error

	// Applied reports an entry that the node is about to apply.
	Applied(*raft.Log)

	// Restored reports that the node replaces its state with a snapshot, which may be older than what it has applied early.
	Restored()

	// Captured reports that the node has captured its state. The node calls the result with the id that raft gives the snapshot.
	Captured() (named func(id string))
}

// Of returns the probe of a simulated disk, and nil for any other disk.
func Of(disk types.VFS) Probe {
	if simulated, ok := disk.(interface{ Probe() Probe }); ok {
		return simulated.Probe()
	}
	return nil
}

// DirectFile is a simulated log file that takes direct writes.
type DirectFile interface {
	// Direct returns the size of the file, and a writer whose bytes are durable when WriteAt returns.
	Direct() (size int64, w io.WriterAt)
}
