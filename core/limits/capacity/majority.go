package capacity

import (
	"cmp"
	"math"
	"slices"
)

// member is what the gate knows of one member.
type member struct {
	Condition
	id       string
	observer bool
	up       bool // it answers
}

// capacity returns the bytes of data for which the member has memory. A voter that is down must be able to start again, but
// a passing shortage on its machine must not stop the others, so its steady capacity counts.
func (m member) capacity() int64 {
	switch {
	case m.Limit == 0:
		return math.MaxInt64
	case m.up:
		return m.Now
	}
	return m.Steady
}

// lacksRoom reports whether the member is short of disk space, or of memory for so many bytes of data.
func (m member) lacksRoom(data int64) bool { return m.DiskLow || data >= m.capacity() }

// majority is the voters that store every write, and so decide whether the cluster accepts it.
type majority struct {
	voters []member
	works  bool // they are a majority, and none of them is in trouble. So the cluster needs no other member
}

// bestMajority returns the majority of the working voters that has the most room. If no majority works, it returns all
// voters that answer.
func bestMajority(members []member, data int64) majority {
	var up, working []member
	voters := 0
	for _, m := range members {
		if m.observer {
			continue
		}
		if voters++; m.up {
			up = append(up, m)
		}
		if m.up && !m.Troubled {
			working = append(working, m)
		}
	}
	best := majority{voters: up}
	if size := voters/2 + 1; len(working) >= size {
		slices.SortFunc(working, func(a, b member) int {
			aShort, bShort := a.lacksRoom(data), b.lacksRoom(data)
			return cmp.Or(
				falseFirst(aShort, bShort),
				falseFirst(aShort && a.Paused, bShort && b.Paused), // a paused member would have to catch up first
				falseFirst(a.DiskLow, b.DiskLow), cmp.Compare(b.capacity(), a.capacity()), cmp.Compare(a.id, b.id))
		})
		best = majority{voters: working[:size], works: true}
	}
	return best
}

func falseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

func (b majority) has(id string) bool {
	return slices.ContainsFunc(b.voters, func(m member) bool { return m.id == id })
}

// smallest returns the voter with the smallest capacity. Its id is "" if none has a limit.
func (b majority) smallest() (least member) {
	for _, m := range b.voters {
		if m.capacity() < least.capacity() {
			least = m
		}
	}
	return least
}

// lowDisk returns the id of a voter that is short of disk space, or "". It prefers the given one.
func (b majority) lowDisk(preferred string) (id string) {
	for _, m := range b.voters {
		if m.DiskLow && (id == "" || m.id == preferred) {
			id = m.id
		}
	}
	return id
}

// spares reports whether the cluster works without a member, and whether that member should therefore pause when it has no
// room. It should not if the cluster stops growing at about the same point: its clients are then better off with deletes.
func (b majority) spares(m member) bool {
	applies := slices.ContainsFunc(b.voters, func(v member) bool { return !v.Halted })
	switch {
	case !b.works || !applies || b.has(m.id):
		return false
	case m.Paused:
		return true
	case b.lowDisk("") != "":
		return false
	}
	return m.DiskLow || isLarger(b.smallest(), m)
}

// isLarger reports whether a member has memory for a tenth more data than another one, or for even more.
func isLarger(a, b member) bool {
	return b.Limit > 0 && a.capacity()-b.capacity() > b.capacity()/10
}
