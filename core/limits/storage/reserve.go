package storage

import (
	"fmt"

	"github.com/grove-coordination/grove/core/state/tree"
)

// These divisors of the capacity decide which writes Apply refuses, so they can change only with a feature level.
const (
	reserveShare = 10  // the reserve
	stepShare    = 200 // the data must fall by so much before the reserve is divided again, or no longer
)

// Reserve is the replicated state of the last tenth of the capacity. The zero value limits nothing.
type Reserve struct {
	Capacity int64 // the memory for data, as the leader has last said; 0: the cluster needs no reserve
	Full     int64 // the tree.TotalWeight at which the data would take that memory

	total int64            // the tree.TotalWeight at which the reserve was divided
	bases map[string]int64 // what each owner had then; nil while it is not divided

	leaseBases map[string]int64 // the bytes of each user's leases then
}

// WithReserve returns the capacity whose reserve begins at so many bytes of data.
func WithReserve(data int64) int64 { return data + data/(reserveShare-1) }

// Short implements history.Owners.
func (m Meter) Short() bool { return m.divided() || m.Reserve.Capacity > 0 && m.undivided() < 0 }

// undivided returns by how much the data may grow before the division: up to the middle of the reserve.
func (m Meter) undivided() int64 {
	return m.Reserve.Full - m.Reserve.Capacity/reserveShare/2 - tree.TotalWeight(m.Tree)
}

func (m Meter) divided() bool { return m.Reserve.bases != nil }

// Settle divides the reserve when the data has reached it. It does so again, or ends the division, when deletes have left
// more memory. Apply calls it after each record.
func (m Meter) Settle() {
	r := m.Reserve
	if r.Capacity == 0 {
		r.Reset()
		return
	}
	total, start, step := tree.TotalWeight(m.Tree), r.Full-r.Capacity/reserveShare, r.Capacity/stepShare
	if total < max(r.total, start)-step {
		r.Reset()
	}
	if total >= start && !m.divided() {
		r.total, r.bases, r.leaseBases = total, map[string]int64{}, m.leaseBytesByUser()
		for _, owner := range m.owners() {
			r.bases[owner] = m.Stored(owner)
		}
	}
}

// Reset ends the division until the next Settle. The caller calls it when the owners have changed.
func (r *Reserve) Reset() { r.total, r.bases, r.leaseBases = 0, nil, nil }

// part returns by how much each owner may grow while the reserve is divided.
func (r *Reserve) part() int64 { return max(r.Full-r.total, 0) / int64(len(r.bases)) }

// Limit returns the bytes that an owner may store, or 0 without a reserve. Before the division, it falls as the others grow.
func (m Meter) Limit(owner string) int64 {
	switch r := m.Reserve; {
	case r.Capacity == 0:
		return 0
	case m.divided():
		return r.bases[owner] + r.part()
	default:
		return m.Stored(owner) + m.undivided()
	}
}

// HistoryRoom implements history.Owners.
func (m Meter) HistoryRoom(owner string) int64 { return m.Limit(owner) - m.nodeBytes(owner) }

// Refusal implements tree.Room. It ignores the owner's history, which gives way at the end of the transaction.
func (m Meter) Refusal(path string, bytes int64) string {
	r := m.Reserve
	if r.Capacity == 0 || !m.divided() && bytes <= m.undivided() {
		return ""
	}
	owner := m.OwnerOf(path)
	switch {
	case !m.divided():
		return fmt.Sprintf("little memory: this write for %s would take more than half of the reserve for all spaces, which is %d bytes",
			m.describe(owner), r.Capacity/reserveShare)
	case bytes > m.HistoryRoom(owner):
		return fmt.Sprintf("little memory: %s may store %d bytes, of which %d are used; the rest of the capacity is reserved for others",
			m.describe(owner), m.Limit(owner), m.nodeBytes(owner))
	}
	return ""
}

// Measure returns the Capacity and the Full that the leader should propose, for a cluster with so much memory for data. It
// returns the present values if they are near enough. The result differs between members.
func (m Meter) Measure(memory int64) (capacity, full int64) {
	if memory == 0 || !m.Accounts.HasTeams() {
		return 0, 0
	}
	r, free := m.Reserve, memory-m.Tree.Footprint()
	full = tree.TotalWeight(m.Tree) + free
	tolerance := max(free/50, memory/1000)
	if r.Capacity != 0 && max(full-r.Full, r.Full-full, memory-r.Capacity, r.Capacity-memory) <= tolerance {
		return r.Capacity, r.Full
	}
	return memory, full
}
