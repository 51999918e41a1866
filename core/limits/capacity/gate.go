package capacity

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/grove-coordination/grove/sdk"
)

// Level says how close the data is to the capacity.
type Level int32

// The levels, from good to bad.
const (
	Enough Level = iota
	Low          // the data takes four fifths of the capacity
	Full         // writes that add data are refused
)

// State is the size of the data, and the member of the majority that has the least room for it.
type State struct {
	Level    Level
	Data     int64  // bytes
	Member   string // "": no member has a limit
	Capacity int64  // bytes of data for which that member has room
	Limit    int64  // bytes of its memory
	LowDisk  string // a member of the majority that is short of disk space; "": none
}

// Warning returns the state of the memory in words, or "" while there is enough memory.
func (s State) Warning() string {
	if s.Level == Enough {
		return ""
	}
	if s.Level == Low {
		return s.Facts() + ": beyond that the cluster accepts only deletes"
	}
	return s.Facts() + ": " + sdk.OnlyDeletes
}

// Facts returns the sizes in words.
func (s State) Facts() string {
	return fmt.Sprintf("little memory: the data takes %d MiB, and %s has room for %d MiB within its limit of %d MiB",
		mib(s.Data), s.Member, mib(s.Capacity), mib(s.Limit))
}

func mib(bytes int64) int64 { return (bytes + 1<<19) >> 20 }

// Gate compares the size of the data with the room of the members. It is open until it gets a condition.
type Gate struct {
	Self    string                // id of this member; set before the first condition
	full    atomic.Bool           // state.Level is Full
	lowDisk atomic.Bool           // state.LowDisk is set
	room    atomic.Int64          // state.Capacity
	limited atomic.Bool           // a member has a limit
	data    atomic.Int64          // state.Data
	pause   atomic.Pointer[Pause] // nil before the first condition. Written while mu is held

	mu      sync.Mutex // guards all below
	state   State
	known   map[string]member // by id, this one included
	members []sdk.Member
	best    majority
}

// Full reports whether writes that add data are refused for lack of memory. It takes no lock.
func (g *Gate) Full() bool { return g.full.Load() }

// LowDisk reports whether they are refused for lack of disk space. It takes no lock.
func (g *Gate) LowDisk() bool { return g.lowDisk.Load() }

// MayChange reports whether data of this size may open or close the gate. It takes no lock.
func (g *Gate) MayChange(bytes int64) bool {
	return g.full.Load() || g.limited.Load() && bytes >= g.room.Load()
}

// Data returns the size of the data. It takes no lock.
func (g *Gate) Data() int64 { return g.data.Load() }

// Pause returns how this member protects itself. It takes no lock.
func (g *Gate) Pause() Pause {
	if p := g.pause.Load(); p != nil {
		return *p
	}
	return Pause{StopAt: math.MaxInt64}
}

// State returns the result of the last comparison.
func (g *Gate) State() State {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.state
}

// Spares reports whether another member may pause when it has no room.
func (g *Gate) Spares(id string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	m, isKnown := g.known[id]
	return isKnown && g.best.spares(m)
}

// Watchful reports whether a member has paused or will soon lack room. The members then need recent news of each other.
func (g *Gate) Watchful() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, m := range g.known {
		if m.up && (m.Paused || m.lacksRoom(g.state.Data/4*5)) {
			return true
		}
	}
	return false
}

// SmallestLimit returns the smallest memory limit of this member and of the voters that have not paused, or 0.
func (g *Gate) SmallestLimit() (bytes int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	self, others := g.lineUp()
	bytes = self.Limit
	for _, m := range others {
		if m.Limit > 0 && !m.observer && !m.Paused && (bytes == 0 || m.Limit < bytes) {
			bytes = m.Limit
		}
	}
	return bytes
}

// SetData takes the size of the data.
func (g *Gate) SetData(bytes int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.state.Data = bytes
	g.data.Store(bytes)
	g.compare()
}

// SetCondition takes the condition of a member, which may be this one, and returns the one before.
func (g *Gate) SetCondition(id string, c Condition) (before Condition) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.known == nil {
		g.known = make(map[string]member)
	}
	before = g.known[id].Condition
	g.known[id] = member{Condition: c, id: id, up: true}
	g.choose()
	return before
}

// SetDown notes that another member does not answer, until its next condition.
func (g *Gate) SetDown(id string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if m, isKnown := g.known[id]; isKnown {
		m.up = false
		g.known[id] = m
		g.choose()
	}
}

// SetMembers takes the members of the cluster, and forgets the conditions of other nodes. The gate keeps the list.
func (g *Gate) SetMembers(members []sdk.Member) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.members = members
	maps.DeleteFunc(g.known, func(id string, _ member) bool {
		return id != g.Self && !slices.ContainsFunc(members, func(m sdk.Member) bool { return m.ID == id })
	})
	g.choose()
}

// lineUp returns what is known of the members. The caller holds mu, as for the methods below.
func (g *Gate) lineUp() (self member, others []member) {
	self = g.known[g.Self]
	self.id, self.observer = g.Self, true // unless it is listed
	for _, listed := range g.members {
		m := g.known[listed.ID]
		if m.id, m.observer = listed.ID, listed.Observer; m.id == g.Self {
			self = m
		} else {
			others = append(others, m)
		}
	}
	return self, others
}

// choose finds the majority with the most room, and the pause of this member.
func (g *Gate) choose() {
	self, others := g.lineUp()
	data := g.state.Data
	if theirs := clusterData(others, g.Pause().ClusterData); self.Data == 0 && theirs > 0 {
		data = theirs
	}
	g.best = bestMajority(append(slices.Clip(others), self), data)
	pause := nextPause(g.Pause(), self, others, g.best)
	g.pause.Store(&pause)

	deciding := g.best
	if !deciding.works && !deciding.has(g.Self) { // an observer, or a node that does not know the members yet
		deciding.voters = append(slices.Clip(deciding.voters), self)
	}
	least := deciding.smallest()
	g.state.Member, g.state.Capacity, g.state.Limit, g.state.LowDisk = least.id, 0, least.Limit, deciding.lowDisk(g.Self)
	if least.id != "" {
		g.state.Capacity = least.capacity()
	}
	g.room.Store(g.state.Capacity)
	g.limited.Store(g.state.Member != "")
	g.lowDisk.Store(g.state.LowDisk != "")
	g.compare()
}

// compare sets the level. A level ends a fiftieth of the capacity below where it begins, so that it does not change with
// every write.
func (g *Gate) compare() {
	s := &g.state
	reaches := func(level Level, from int64) bool {
		return s.Data >= from || s.Level >= level && s.Data >= from-s.Capacity/50
	}
	switch {
	case s.Member == "":
		s.Level = Enough
	case reaches(Full, s.Capacity):
		s.Level = Full
	case reaches(Low, s.Capacity/5*4):
		s.Level = Low
	default:
		s.Level = Enough
	}
	if full := s.Level == Full; full != g.full.Load() { // every write reads the flag, so it is written only when it changes
		g.full.Store(full)
	}
}
