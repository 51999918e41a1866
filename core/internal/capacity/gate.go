package capacity

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// Fresh is how long the capacity that a member has reported counts. After that its steady capacity counts: a voter that is
// down must be able to start again, but a passing shortage on its machine must not stop the others.
const Fresh = 15 * time.Second

// Level says how close the data is to the capacity.
type Level int32

// The levels, from good to bad.
const (
	Enough Level = iota
	Low          // the data takes four fifths of the capacity
	Full         // writes that add data are refused
)

// State is the size of the data, and the member that has the least room for it.
type State struct {
	Level    Level
	Data     int64  // bytes
	Member   string // "": no member has a limit
	Capacity int64  // bytes of data for which that member has room
	Limit    int64  // bytes of its memory
}

// Warning returns the state in words, or "" while there is enough memory.
func (s State) Warning() string {
	if s.Level == Enough {
		return ""
	}
	facts := fmt.Sprintf("little memory: the data takes %d MiB, and %s has room for %d MiB within its limit of %d MiB",
		mib(s.Data), s.Member, mib(s.Capacity), mib(s.Limit))
	if s.Level == Low {
		return facts + ": beyond that the cluster accepts only deletes"
	}
	return facts + ": " + sdk.OnlyDeletes
}

func mib(bytes int64) int64 { return (bytes + 1<<19) >> 20 }

// Gate compares the size of the data with the capacity of this member and of all voters. It is open until it gets a report.
type Gate struct {
	Self    string       // id of this member; set before the first report
	full    atomic.Bool  // state.Level is Full
	room    atomic.Int64 // state.Capacity
	limited atomic.Bool  // a member has a limit

	mu      sync.Mutex // guards all below
	state   State
	reports map[string]received // by member, this one included
	members []sdk.Member
}

// received is a report and the time at which it came.
type received struct {
	Report
	at time.Time
}

// Full reports whether writes that add data are refused. It takes no lock.
func (g *Gate) Full() bool { return g.full.Load() }

// MayChange reports whether data of this size may open or close the gate. It takes no lock.
func (g *Gate) MayChange(bytes int64) bool {
	return g.full.Load() || g.limited.Load() && bytes >= g.room.Load()
}

// State returns the result of the last comparison.
func (g *Gate) State() State {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.state
}

// SetData takes the size of the data.
func (g *Gate) SetData(bytes int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.state.Data = bytes
	g.compare()
}

// SetReport takes the report of a member, which may be this one.
func (g *Gate) SetReport(member string, r Report, now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.reports == nil {
		g.reports = make(map[string]received)
	}
	g.reports[member] = received{r, now}
	g.choose(now)
}

// SetMembers takes the members of the cluster, and forgets old reports of other nodes. The gate keeps the list.
func (g *Gate) SetMembers(members []sdk.Member, now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.members = members
	maps.DeleteFunc(g.reports, func(id string, r received) bool {
		return now.Sub(r.at) >= Fresh && id != g.Self && !slices.ContainsFunc(members, func(m sdk.Member) bool { return m.ID == id })
	})
	g.choose(now)
}

// choose finds the member with the smallest capacity. The caller holds mu.
func (g *Gate) choose(now time.Time) {
	own := g.reports[g.Self]
	g.state.Member, g.state.Capacity, g.state.Limit = "", 0, 0
	g.consider(g.Self, own.Now, own.Limit)
	for _, m := range g.members {
		if m.Observer || m.ID == g.Self {
			continue
		}
		if r := g.reports[m.ID]; now.Sub(r.at) < Fresh {
			g.consider(m.ID, r.Now, r.Limit)
		} else {
			g.consider(m.ID, r.Steady, r.Limit)
		}
	}
	g.room.Store(g.state.Capacity)
	g.limited.Store(g.state.Member != "")
	g.compare()
}

func (g *Gate) consider(member string, capacity, limit int64) {
	if limit > 0 && (g.state.Member == "" || capacity < g.state.Capacity) {
		g.state.Member, g.state.Capacity, g.state.Limit = member, capacity, limit
	}
}

// compare sets the level. A level ends a fiftieth of the capacity below where it begins, so that it does not change with
// every write. The caller holds mu.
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
