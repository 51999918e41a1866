package events

import "github.com/grove-coordination/grove/sdk"

// index finds the watchers of a key. Its cost grows with the number of different ranges only if they are not prefixes.
type index struct {
	single   map[string]*group // by key
	prefixes map[string]*group
	lengths  map[int]int // how many of the prefixes have each length
	ranges   map[sdk.KeySpan]*group
	count    int64
}

type watcherSet map[*Watcher]struct{}

func (x *index) add(w *Watcher) {
	if x.single == nil {
		x.single, x.prefixes, x.lengths, x.ranges = map[string]*group{}, map[string]*group{}, map[int]int{}, map[sdk.KeySpan]*group{}
	}
	switch x.count++; {
	case w.span.Single():
		join(x.single, w.span.Start, w)
	case w.span == sdk.KeyPrefix(w.span.Start):
		join(x.prefixes, w.span.Start, w)
		x.lengths[len(w.span.Start)]++
	default:
		join(x.ranges, w.span, w)
	}
}

func (x *index) remove(w *Watcher) {
	switch x.count--; {
	case w.span.Single():
		leave(x.single, w.span.Start, w)
	case w.span == sdk.KeyPrefix(w.span.Start):
		leave(x.prefixes, w.span.Start, w)
		if x.lengths[len(w.span.Start)]--; x.lengths[len(w.span.Start)] == 0 {
			delete(x.lengths, len(w.span.Start))
		}
	default:
		leave(x.ranges, w.span, w)
	}
}

func join[K comparable](sets map[K]*group, key K, w *Watcher) {
	if sets[key] == nil {
		sets[key] = &group{hub: w.owner.hub, watchers: watcherSet{}}
	}
	w.group = sets[key]
	w.group.watchers[w] = struct{}{}
}

func leave[K comparable](sets map[K]*group, key K, w *Watcher) {
	delete(sets[key].watchers, w)
	if len(sets[key].watchers) == 0 {
		delete(sets, key)
	}
}

// notify tells the watchers of a key that a revision has changed it.
func (x *index) notify(key string, revision int64) {
	if x.count == 0 {
		return
	}
	x.single[key].notify(revision)
	for length := range x.lengths {
		if length <= len(key) {
			x.prefixes[key[:length]].notify(revision)
		}
	}
	for span, set := range x.ranges {
		if span.Has(key) {
			set.notify(revision)
		}
	}
}
