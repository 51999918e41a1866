package lock

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// Entry is one contender in the queue of a lock.
type Entry struct {
	Name   string // of its first node
	Shared bool   // it wants a read lock
	Holds  bool
}

// numberDigits is the length of the number in the name of a sequential node.
const numberDigits = 10

// numbered reads the name of any sequential node. ZooKeeper's own recipe begins the names of readers with read-.
func numbered(name string) (place, bool) {
	at := len(name) - numberDigits
	number, err := strconv.ParseUint(name[max(at, 0):], 10, 63)
	if at < 0 || err != nil {
		return place{}, false
	}
	p := place{name: name, id: name, number: int64(number)}
	if strings.HasSuffix(name[:at], "read-") {
		p.marker = curatorRead
	}
	return p, true
}

// MayContend reports whether a node with this name can be a contender.
func MayContend(name string) bool {
	_, known := placeOf(name)
	_, sequential := numbered(name)
	return known || sequential
}

// Queue returns the contenders among the children of a lock, in their order. The first holds the lock, and so does each
// reader that has only readers before it. If no child has a known layout, all sequential children count.
func Queue(children []string) (queue []Entry) {
	places := placesOf(children)
	if len(places) == 0 {
		for _, name := range children {
			if p, ok := numbered(name); ok {
				places = append(places, p)
			}
		}
		slices.SortFunc(places, func(a, b place) int { return cmp.Compare(a.number, b.number) })
	}
	readers := make(map[string]bool) // a reader has nodes of other layouts too
	for _, p := range places {
		readers[p.id] = readers[p.id] || p.marker == curatorRead || p.marker == kazooRead
	}
	seen, onlyReaders := make(map[string]bool), true
	for _, p := range places {
		if seen[p.id] {
			continue
		}
		shared := readers[p.id]
		seen[p.id], onlyReaders = true, onlyReaders && shared
		queue = append(queue, Entry{Name: p.name, Shared: shared, Holds: len(queue) == 0 || onlyReaders})
	}
	return queue
}
