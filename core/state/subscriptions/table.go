package subscriptions

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/sdk"
)

// Table holds the subscriptions of a cluster.
type Table struct {
	// Notify is told the ID of each subscription that has changed, has new changes to read, or was removed.
	Notify func(id int64)

	lastID  int64
	history int64 // see Restart
	byKey   map[Key]*Subscription
	byID    map[int64]*Subscription
	roots   rootIndex
	claims  int // of all subscriptions

	use   int            // how much all subscriptions count against the limits
	useOf map[string]int // by user
}

// Place is where in the log the table changes.
type Place struct {
	Position sdk.Position // the end of the change log
	Time     int64        // in milliseconds since the Unix epoch
	Steady   int64        // on the steady clock
	Accounts *accounts.Table
}

// New returns the table of a new cluster.
func New() *Table {
	return &Table{
		Notify: func(int64) {}, byKey: map[Key]*Subscription{}, byID: map[int64]*Subscription{}, roots: newRootIndex(),
		useOf: map[string]int{},
	}
}

// Len returns the number of subscriptions.
func (t *Table) Len() int { return len(t.byID) }

// Find returns the subscription with a key, or nil. The caller must not change it.
func (t *Table) Find(key Key) *Subscription { return t.byKey[key] }

// Get returns the subscription with an ID, or nil. The caller must not change it.
func (t *Table) Get(id int64) *Subscription { return t.byID[id] }

// All yields the subscriptions in any order. The caller must not change them.
func (t *Table) All() iter.Seq[*Subscription] { return maps.Values(t.byID) }

// History returns a number that changes when the change log begins anew; see Restart.
func (t *Table) History() int64 { return t.history }

// sorted returns the subscriptions by their IDs.
func (t *Table) sorted() []*Subscription { return slices.SortedFunc(t.All(), byID) }

func byID(a, b *Subscription) int { return cmp.Compare(a.ID, b.ID) }

// newID returns a number for a subscription or a claim. It is at least the zxid, which no restore repeats.
func (t *Table) newID(at Place) int64 {
	t.lastID = max(t.lastID+1, at.Position.Zxid)
	return t.lastID
}

func (t *Table) add(s *Subscription) {
	t.byKey[s.Key] = s
	t.byID[s.ID] = s
	t.count(s.User, weight(s.Selection.Paths))
	t.claims += len(s.Claims)
}

func (t *Table) remove(s *Subscription) {
	delete(t.byKey, s.Key)
	delete(t.byID, s.ID)
	t.count(s.User, -weight(s.Selection.Paths))
	t.roots.remove(s)
	t.claims -= len(s.Claims)
	t.Notify(s.ID)
}

// edit calls change, and then draws the conclusions from the subscription's new offset.
func (t *Table) edit(s *Subscription, at Place, change func()) {
	t.claims -= len(s.Claims)
	change()
	if !s.Idle && !s.Next.Before(t.End(s)) {
		t.roots.setIdle(s, true)
	}
	if s.Widened != (sdk.Position{}) && (s.Idle || !s.Next.Before(s.Widened)) {
		s.Widened = sdk.Position{}
		s.addGap(at)
	}
	t.claims += len(s.Claims)
	t.Notify(s.ID)
}

// moveTo makes a subscription continue at a position, after a gap.
func (t *Table) moveTo(s *Subscription, to sdk.Position, at Place) {
	s.dropClaims(0, len(s.Claims))
	t.roots.setIdle(s, false)
	s.Next = to
	s.Edition++
	s.addGap(at)
}

// Restart gives every subscription a gap, and moves it to the end of a change log that has begun anew, as after a restore.
// Each gets another ID, so the acknowledgements of the former history count for nothing.
func (t *Table) Restart(at Place) {
	all := t.sorted()
	t.history = t.newID(at)
	for _, s := range all {
		t.remove(s)
	}
	for _, s := range all {
		s.ID = t.newID(at)
		s.setSelection(&Selection{Reader: s.Selection.Reader, Paths: s.Selection.Paths, History: t.history})
		s.Claims, s.Deposed = nil, nil
		s.Widened = sdk.Position{}
		t.add(s)
		t.roots.add(s, at.Position.Zxid-1)
		t.edit(s, at, func() { t.moveTo(s, at.Position, at) })
	}
}
