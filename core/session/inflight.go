package session

import (
	"fmt"

	"github.com/grove-coordination/grove/core/admit/footprint"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// changeSet counts the keys that the proposed writes of a session change. It is nil until a validator asks, and again when
// no write is proposed. So only sessions whose validators read the tree pay for it.
type changeSet map[footprint.Key]int

// add counts the keys of a write that was proposed.
func (c changeSet) add(p *pending, op *sdk.Op) {
	if c == nil {
		return
	}
	p.keys = footprint.Append(nil, op)
	for i, key := range p.keys {
		p.keys[i] = key.Clone()
		c[p.keys[i]]++
	}
}

// untrack forgets the keys of a write that is no longer proposed.
func (q *queue) untrack(p *pending) {
	for _, key := range p.keys {
		if q.changes[key]--; q.changes[key] == 0 {
			delete(q.changes, key)
		}
	}
	if p.keys = nil; q.count(proposed) == 0 {
		q.changes = nil
	}
}

// proposedChange reports whether a proposed write may change a key.
func (q *queue) proposedChange(key footprint.Key) bool {
	if q.changes == nil && q.count(proposed) > 0 {
		q.changes = make(changeSet)
		for p := range q.all() {
			if p.state == proposed {
				q.changes.add(p, &decode(p.record).Op)
			}
		}
	}
	return q.changes[key] > 0 || q.changes[footprint.Key{Aspect: footprint.Anything}] > 0
}

// decode returns the write in a record that a session has encoded.
func decode(record []byte) *txn.Txn {
	t, err := txn.Decode(record)
	if err != nil {
		panic(fmt.Sprintf("a session cannot read its own write: %v", err))
	}
	return &t
}

// beforeNew represents the writes before one that is being submitted.
type beforeNew struct{ *Served }

// Changes implements footprint.Pending. A write that has come back counts as changing everything.
func (s beforeNew) Changes(key footprint.Key) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.waiting.count(unjudged) > 0 || s.waiting.proposedChange(key)
}

// beforeReady represents the writes before the one that the rejudger judges.
type beforeReady struct{ *Served }

// Changes implements footprint.Pending. A write that has come back counts as changing everything.
func (s beforeReady) Changes(key footprint.Key) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rejudger.cameBack || s.waiting.proposedChange(key)
}
