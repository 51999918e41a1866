package gate

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/keys"
	"github.com/grove-coordination/grove/core/limits/scheduler"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// rateSeconds is the time over which a rate is the mean.
const rateSeconds = 10

// SpaceUse counts the writes of each space as this member applies them, whichever member they came through. Nothing of it
// is replicated.
type SpaceUse struct {
	scheduler *scheduler.Scheduler

	mu      sync.Mutex        // guards the fields below; taken after the state
	tallies map[string]*tally // by the name of the space
	charges []charge          // kept for reuse
}

// tally has the counts of one space.
type tally struct {
	path                                string
	writes, bytes, throttled, overQuota int64
	seconds                             [rateSeconds + 1]second // a ring; one of them is not over yet
}

// second has the writes of one second of session.Elapsed.
type second struct{ number, writes, bytes int64 }

// NewSpaceUse returns a counter that also tells a scheduler which parties write.
func NewSpaceUse(s *scheduler.Scheduler) *SpaceUse {
	return &SpaceUse{scheduler: s, tallies: make(map[string]*tally)}
}

// Written counts a write that was applied, with or without success. The caller holds the state.
func (u *SpaceUse) Written(state *fsm.State, t *txn.Txn, reply *sdk.Message) {
	if state.Accounts.Counts().Spaces == 0 && !u.scheduler.Active() || isFree(t.Op.Kind) {
		return
	}
	failed, code := keys.Blamed(&t.Op, reply.Result.Path), reply.Code
	if i := slices.IndexFunc(reply.Result.Multi, func(r sdk.OpResult) bool { return r.Code != sdk.OK }); i >= 0 && i < len(t.Op.Ops) {
		failed, code = &t.Op.Ops[i], reply.Result.Multi[i].Code
	}
	now := session.Elapsed()
	u.mu.Lock()
	defer u.mu.Unlock()
	u.charges = appendCharges(u.charges[:0], state, t.Identities, &t.Op, code == sdk.OK)
	for _, c := range u.charges {
		u.scheduler.Written(c.party.Name, c.cost, now)
		u.tally(c.party).add(int64(now/time.Second), int64(c.bytes))
	}
	if code == sdk.CodeQuotaExceeded {
		if space := state.Accounts.SpaceOf(failed.Path); space != nil {
			u.tally(space).overQuota++
		}
	}
}

// throttle counts a write that has waited for its turn.
func (u *SpaceUse) throttle(party *access.Space) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.tally(party).throttled++
}

// tally returns the counts of a party. The caller holds mu.
func (u *SpaceUse) tally(party *access.Space) *tally {
	t := u.tallies[party.Name]
	if t == nil {
		t = &tally{path: party.Path}
		u.tallies[party.Name] = t
	}
	return t
}

// Prune forgets the spaces that were removed. The caller holds the state.
func (u *SpaceUse) Prune(state *fsm.State) {
	u.mu.Lock()
	defer u.mu.Unlock()
	maps.DeleteFunc(u.tallies, func(name string, t *tally) bool {
		space := state.Accounts.SpaceOf(t.path)
		return name != outside.Name && (space == nil || space.Name != name)
	})
}

func (t *tally) add(now, bytes int64) {
	s := &t.seconds[uint64(now)%uint64(len(t.seconds))]
	if s.number != now {
		*s = second{number: now}
	}
	s.writes, s.bytes, t.writes, t.bytes = s.writes+1, s.bytes+bytes, t.writes+1, t.bytes+bytes
}

// rates returns the writes and the bytes a second, as the mean of the last seconds that are over.
func (t *tally) rates() (writes, bytes float64) {
	now := int64(session.Elapsed() / time.Second)
	for _, s := range t.seconds {
		if s.number < now && s.number >= now-rateSeconds {
			writes, bytes = writes+float64(s.writes), bytes+float64(s.bytes)
		}
	}
	return writes / rateSeconds, bytes / rateSeconds
}

// load returns about how many bytes a party has added to the change log in the last seconds, up to now.
func (t *tally) load() (bytes int64) {
	now := int64(session.Elapsed() / time.Second)
	for _, s := range t.seconds {
		if s.number >= now-rateSeconds {
			bytes += s.bytes + s.writes*scheduler.SmallWrite
		}
	}
	return bytes
}

// areLight reports whether the parties of a write have written little lately. All such parties together have written at
// most a quarter of the bytes.
func (u *SpaceUse) areLight(charges []charge) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	var total, writers int64
	for _, t := range u.tallies {
		if load := t.load(); load > 0 {
			total, writers = total+load, writers+1
		}
	}
	isHeavy := func(c charge) bool { return (u.tally(c.party).load()+int64(c.cost))*max(writers, 1)*4 > total }
	return !slices.ContainsFunc(charges, isHeavy)
}

// AddRates fills in the rates of some spaces.
func (u *SpaceUse) AddRates(spaces []access.Space) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for i := range spaces {
		if t := u.tallies[spaces[i].Name]; t != nil && !spaces[i].HidesUse {
			spaces[i].WriteRate, spaces[i].ByteRate = t.rates()
		}
	}
}

// SpaceStats has the use of one space. The counts begin when the server starts.
type SpaceStats struct {
	access.Space

	Writes, WrittenBytes int64 // through any member, also those that have failed
	OverQuota            int64 // writes through any member that a quota has refused
	Throttled            int64 // writes through this member that had to wait for their turn
	Waiting              int   // sessions of this member that wait for a turn now
}

// Stats returns the use of all spaces, in the order of their names. The caller holds the state.
func (u *SpaceUse) Stats(state *fsm.State) (list []SpaceStats) {
	for _, space := range state.Accounts.Spaces() {
		s := SpaceStats{Space: *space, Waiting: u.scheduler.Waiting(space.Name)}
		s.Nodes, s.Bytes = tree.Use(state.Tree, space.Path)
		u.mu.Lock()
		t := u.tally(space)
		s.Writes, s.WrittenBytes, s.OverQuota, s.Throttled = t.writes, t.bytes, t.overQuota, t.throttled
		s.WriteRate, s.ByteRate = t.rates()
		u.mu.Unlock()
		list = append(list, s)
	}
	return list
}
