package capacity

import (
	"cmp"
	"math"
	"slices"
)

// Pause says how this member protects itself.
type Pause struct {
	Disk, Memory bool  // what it lacks; it pauses if it lacks one
	Spare        bool  // the others do not need it
	StopAt       int64 // bytes of data from which it applies no entry; math.MaxInt64: it always applies
	ClusterData  int64 // bytes of data at the other members; 0: not known
}

// clusterData returns the size of the data at the other members that are up to date. While none is, as during an election,
// the last size stays.
func clusterData(others []member, last int64) (bytes int64) {
	for _, m := range others {
		if m.up {
			bytes = max(bytes, m.Data)
		}
	}
	return cmp.Or(bytes, last)
}

// nextPause returns the pause of a member that had another one before.
func nextPause(before Pause, self member, others []member, best majority) Pause {
	p := Pause{ClusterData: clusterData(others, before.ClusterData)}
	p.Spare = best.spares(self) || slices.ContainsFunc(others, func(m member) bool { return m.up && m.Spare })
	p.Disk = p.Spare && self.DiskLow
	stopAt, resumeAt := memoryBounds(self, others, p.Spare)
	if p.StopAt = stopAt; before.Memory {
		stopAt = resumeAt
	}
	if self.Data > 0 && clusterData(others, 0) == 0 { // only this member is up to date
		p.ClusterData = self.Data
	}
	p.Memory = p.ClusterData >= stopAt
	return p
}

// memoryBounds returns the size of the data from which a member applies no entries, and the one below which it applies them
// again.
func memoryBounds(self member, others []member, spare bool) (stopAt, resumeAt int64) {
	voters, up, larger := 0, 0, false
	for _, m := range append(slices.Clip(others), self) {
		if m.observer {
			continue
		}
		if voters++; m.up && !m.Broken {
			up++
			larger = larger || isLarger(m, self)
		}
	}
	switch capacity := self.capacity(); {
	case self.Limit == 0:
	case spare && larger:
		return capacity, capacity / 10 * 9
	case larger: // the cluster accepts only deletes, and the member serves them unless it has missed a lot of growth
		return capacity / 5 * 6, capacity
	case 2*up <= voters || voters == 0: // a larger member may still answer
		return capacity / 2 * 3, capacity
	}
	return math.MaxInt64, math.MaxInt64 // one member must apply the deletes, whatever the risk
}
