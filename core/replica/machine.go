package replica

import (
	"io"

	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/cluster"
)

// Entry is a committed entry of the log.
type Entry = batch.Entry

// Machine is the replicated state machine.
//
// One goroutine at a time calls Apply, Members, Snapshot and Restore. One other calls Lead, Follow and Lost, in the order in
// which things happen. All but Restore may be called before Open has returned. None may call Log.Close.
//
// Raft waits for Apply. So neither Apply nor the holder of a lock that it needs may wait for raft.
type Machine interface {
	// Apply gets committed entries in order, the same on every node. Its result may depend only on the entries and the state.
	// The slices belong to the caller again when it returns. The bytes of a record may be kept and not changed; one record that
	// is kept keeps its whole entry in memory.
	//
	// An error halts this node, see halt.go: the machine gets nothing more, except a call of Restore. The error is
	// ErrStateDiffers when the machine has found that its state is wrong. Any other error means that an entry cannot be read,
	// and that the machine has applied none of the entries.
	Apply(entries []Entry) error

	// Members gets the member list, sorted by id, as of the entry that Apply got last. Every node gets it at the same place
	// among the entries. It is called once for each entry that changes the members, the first of a cluster included, and not
	// for entries that a snapshot covers. The slice belongs to the machine.
	Members(members []cluster.Member)

	// Lead says that this node leads in a term, has applied everything committed before it, and that Propose works. Follow ends
	// it.
	Lead(term uint64)

	// Follow says that this node does not lead. With a leader, the stream to it is open and Propose works. With "", no leader
	// is known or reachable, and Propose returns ErrNoLeader.
	Follow(leader string, term uint64)

	// Lost says that records that were proposed on this node and are not applied yet may be lost: some, all or none of them.
	// They may also be applied later. It is called once for each broken route that took any record, before Follow announces the
	// next leader.
	Lost(err error)

	// Report gets, on the leader, what a node passed to Log.Report; data belongs to the machine. Reports of other nodes come
	// between Lead and the Follow that ends it: those of one node in order, those of several at the same time.
	Report(from string, data []byte)

	// Snapshot captures the state as of the last Apply. It must be quick: nothing is applied meanwhile.
	Snapshot() (Snapshot, error)

	// Restore replaces the whole state with what a Snapshot wrote. The checksum of the bytes is right. After an error other than
	// ErrNoMemory the state is unusable.
	Restore(r io.Reader) error
}

// Snapshot is a captured state.
type Snapshot interface {
	// WriteTo writes the state, once, while later entries are applied.
	WriteTo(w io.Writer) (int64, error)
	// Release is the last call, whether the state was written or not.
	Release()
}
