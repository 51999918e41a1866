package sdk

import (
	"slices"
	"strings"
)

// Events returns the revision that a transaction of the feed has given to the subtree, or 0, and one event for each key
// that it has changed. The events share their data with the transaction. Previous has nil data if the feed does not know
// it.
func (r KeyRoot) Events(t *Transaction) (revision int64, events []KeyEvent) {
	var first map[string]int // the index of each key's event; a multi can write a node several times, and the last write counts
	if len(t.Changes) > 1 {
		first = make(map[string]int, len(t.Changes))
	}
	for i := range t.Changes {
		c := &t.Changes[i]
		if c.Counted == nil || c.Path == string(r) || !Below(c.Path, string(r)) {
			continue
		}
		revision = c.Counted.Revision
		name, ok := r.Key(c.Path)
		if !ok {
			continue
		}
		key := Key{Key: name, Data: c.Data, Value: c.Counted.After}
		key.Modified = revision // also of a delete
		if at, again := first[name]; again {
			events[at].Key = key
			continue
		}
		if first != nil {
			first[name] = len(events)
		}
		events = append(events, KeyEvent{Key: key, Previous: previousKey(name, c)})
	}
	events = slices.DeleteFunc(events, func(e KeyEvent) bool { return e.Previous == nil && e.Key.Writes == 0 })
	if len(events) > 0 && events[0].Key.Writes == 0 && events[0].Key.Lease != 0 { // the end of a lease deletes its keys in their order
		slices.SortFunc(events, func(a, b KeyEvent) int { return strings.Compare(a.Key.Key, b.Key.Key) })
		for i := range events {
			events[i].Key.Lease = 0
		}
	}
	return revision, events
}

func previousKey(name string, c *Change) *Key {
	if c.Counted.Before.Writes == 0 {
		return nil
	}
	previous := &Key{Key: name, Value: c.Counted.Before}
	if c.Previous != nil {
		previous.Data = c.Previous.Data
	}
	return previous
}
