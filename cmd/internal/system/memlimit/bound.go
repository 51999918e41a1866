package memlimit

// Where a limit comes from.
const (
	sourceKey     = "memory.limit"
	sourceGo      = "GOMEMLIMIT"
	sourceGroup   = "cgroup"
	sourceMachine = "machine"
)

const (
	mib = 1 << 20

	programBytes = 16 * mib  // of the process, outside of Go's memory: mostly the pages of the program
	idleBytes    = 16 * mib  // of Go's memory, in a server without data
	mostNATS     = 512 * mib // the largest share of the NATS process
)

// bound is one limit of the server's memory.
type bound struct {
	source string
	limit  int64
	others int64 // bytes of the limit that other processes use
}

// natsShare returns the bytes of the limit that are kept for the NATS process. GOMEMLIMIT does not concern that process.
func (b bound) natsShare() int64 {
	if b.source == sourceGo {
		return 0
	}
	return min(b.limit/4, mostNATS)
}

// heap returns the bytes that Go may use in the server. The share of NATS counts in full while that process uses less, so
// that the capacity does not change with the load.
func (b bound) heap(nats bool) int64 {
	if b.source == sourceGo {
		return b.limit
	}
	others := b.others
	if nats {
		others = max(others, b.natsShare())
	}
	return max(b.limit-others-programBytes, 0)
}

// capacity returns for how many bytes of data a heap has room: two fifths. The data is in memory twice while a follower
// loads a snapshot of the leader, or while clients overwrite it during a snapshot. The last fifth is for the change log, the
// writes in flight and garbage.
func (b bound) capacity(heap int64) int64 { return max((heap-idleBytes)/5*2, b.leastCapacity()) }

// leastCapacity returns the bytes of data that the server always accepts. To refuse so little would stop every lock, and
// would free no memory.
func (b bound) leastCapacity() int64 { return max(min(b.limit/8, 16*mib), 1) }
