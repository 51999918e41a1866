// Package mirror keeps a copy of the keys in byte order, with their history, and tells subscribers of new revisions.
//
// A B-tree has the newest value of each key, and each value points to the one before it. A log lists the values of each
// revision. Compaction cuts the pointers and drops the head of the log. So memory is linear in the keys and the history.
//
// The package has no goroutine and no I/O. One lock guards the mirror and its subscribers.
package mirror

import (
	"context"
	"errors"
	"math"
	"sort"
	"sync"

	"github.com/tidwall/btree"

	"github.com/grove-coordination/grove/sdk"
)

// Value is a key as one revision has left it. Without Writes, that revision has deleted the key. The exported fields never
// change.
type Value struct {
	Key  string
	Data []byte
	sdk.Value
	previous *Value // nil if there was none, or after a compaction
}

// Exists reports whether v is a value, and neither nil nor the mark of a delete.
func (v *Value) Exists() bool { return v != nil && v.Writes > 0 }

// at returns the value that the key had at a revision, or nil.
func (v *Value) at(revision int64) *Value {
	for v != nil && v.Modified > revision {
		v = v.previous
	}
	if !v.Exists() {
		return nil
	}
	return v
}

// Revision is one transaction that has changed keys.
type Revision struct {
	Number, Zxid int64
	Values       []*Value // one for each key
}

// eventOverhead is about what the mirror needs for an earlier value, besides its key and data.
const eventOverhead = 160

// cost returns the bytes that a compaction frees of a value's predecessor.
func cost(v *Value) int64 {
	if v.previous == nil {
		return eventOverhead
	}
	return eventOverhead + int64(len(v.Key)+len(v.previous.Data))
}

// Mirror is the copy of one counted subtree.
type Mirror struct {
	maxHistory int64         // bytes
	frozen     chan struct{} // see Freeze

	mu       sync.RWMutex // guards the fields below, and those of all subscribers
	keys     *btree.BTreeG[*Value]
	revision int64
	zxid     int64 // up to which the feed was applied
	floor    int64 // the oldest revision that can be read
	first    int64 // the oldest revision from which a watcher can start
	log      []Revision
	cut      int   // revisions at the head of the log whose values have lost their predecessors
	history  int64 // bytes that the other revisions cost
	count    int64 // of the keys that exist
	size     int64 // bytes of these keys and their data
	moved    chan struct{}
	watchers index

	pins pins
}

// New returns a mirror that has the given values at a revision, and no history. It keeps maxHistory bytes of history.
func New(values func(yield func(*Value) bool), revision, maxHistory int64) *Mirror {
	m := &Mirror{
		maxHistory: maxHistory, revision: revision, moved: make(chan struct{}), frozen: make(chan struct{}),
		keys: btree.NewBTreeGOptions(func(a, b *Value) bool { return a.Key < b.Key }, btree.Options{NoLocks: true}),
	}
	if revision > 1 { // revision 1 has no events
		m.floor, m.first = revision, revision+1
	}
	for v := range values {
		m.keys.Set(v)
		m.tally(v, 1)
	}
	return m
}

func (m *Mirror) tally(v *Value, sign int64) {
	if v.Exists() {
		m.count, m.size = m.count+sign, m.size+sign*int64(len(v.Key)+len(v.Data))
	}
}

// Apply adds the next revisions, and notes that the feed has come up to a zxid.
func (m *Mirror) Apply(revisions []Revision, zxid int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range revisions {
		m.add(r)
	}
	m.zxid = max(m.zxid, zxid)
	for excess, i := m.history-m.maxHistory, m.cut; excess > 0 && i < len(m.log); i++ {
		for _, v := range m.log[i].Values {
			excess -= cost(v)
		}
		m.raiseFloor(m.log[i].Number)
	}
	m.trim()
	close(m.moved)
	m.moved = make(chan struct{})
}

// add appends one revision. If it skips numbers, clients may know those from a history that this one has replaced, so all
// earlier revisions count as compacted.
func (m *Mirror) add(r Revision) {
	if r.Number > m.revision+1 {
		m.floor, m.first = r.Number-1, r.Number
	}
	for _, v := range r.Values {
		if v.previous, _ = m.keys.Set(v); v.previous != nil {
			v.Key = v.previous.Key // one copy for all versions
		}
		m.tally(v.previous, -1)
		m.tally(v, 1)
		m.history += cost(v)
		m.watchers.notify(v.Key, r.Number)
	}
	m.log, m.revision = append(m.log, r), r.Number
}

// Compact makes the revisions before one unreadable. It ignores a revision that the mirror has not reached.
func (m *Mirror) Compact(revision int64) {
	m.mu.RLock()
	useless := revision <= m.floor || revision > m.revision
	m.mu.RUnlock()
	if useless {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.raiseFloor(revision)
	m.trim()
}

func (m *Mirror) raiseFloor(revision int64) {
	m.floor, m.first = max(m.floor, revision), max(m.first, revision)
}

// trim frees what is older than the floor and all pins.
func (m *Mirror) trim() {
	if m.cut == len(m.log) || m.log[m.cut].Number > m.floor {
		return
	}
	limit := min(m.floor, m.pins.oldest())
	for ; m.cut < len(m.log) && m.log[m.cut].Number <= limit; m.cut++ {
		for _, v := range m.log[m.cut].Values {
			m.history -= cost(v)
			if v.previous = nil; v.Exists() {
				continue
			}
			if newest, _ := m.keys.Get(v); newest == v {
				m.keys.Delete(v)
			}
		}
	}
	drop := m.find(limit)
	clear(m.log[:drop])
	m.log, m.cut = m.log[drop:], m.cut-drop
}

// find returns the index in the log of the first revision that is not below a number.
func (m *Mirror) find(number int64) int {
	return sort.Search(len(m.log), func(i int) bool { return m.log[i].Number >= number })
}

// Read calls read while the mirror does not change. The view must not be kept; its values may.
func (m *Mirror) Read(read func(View)) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	read(View{m})
}

// Revision returns the newest revision.
func (m *Mirror) Revision() int64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.revision
}

// ErrFrozen says that the mirror gets no more revisions.
var ErrFrozen = errors.New("the mirror is frozen")

// Freeze ends the waits for revisions that the mirror lacks, now and later. It may be called once, after the last Apply.
func (m *Mirror) Freeze() { close(m.frozen) }

// Await waits until the mirror has reached a revision and a zxid, or until it is frozen or ctx ends.
func (m *Mirror) Await(ctx context.Context, revision, zxid int64) error {
	for {
		m.mu.RLock()
		reached, moved := m.revision >= revision && m.zxid >= zxid, m.moved
		m.mu.RUnlock()
		if reached {
			return nil
		}
		select {
		case <-moved:
		case <-m.frozen:
			return ErrFrozen
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// pins counts the requests that still need a revision, whatever is compacted meanwhile.
type pins struct {
	mu    sync.Mutex // guards count; taken after the lock of the mirror
	count map[int64]int
}

func (p *pins) add(revision int64, n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.count == nil {
		p.count = make(map[int64]int)
	}
	if p.count[revision] += n; p.count[revision] == 0 {
		delete(p.count, revision)
	}
}

func (p *pins) oldest() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	oldest := int64(math.MaxInt64)
	for revision := range p.count {
		oldest = min(oldest, revision)
	}
	return oldest
}
