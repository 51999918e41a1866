package lock

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// The markers stand before the number in the name of a contender's node. They are those of sdk/recipes.
const (
	curatorLock  = "lock-"
	curatorLatch = "latch-"
	curatorWrite = "__WRIT__"
	curatorRead  = "__READ__"
	kazooLock    = "__lock__"
	kazooRead    = "__rlock__"
)

var (
	ownMarkers = []string{curatorLock, curatorLatch, curatorWrite, kazooLock}
	allMarkers = append([]string{curatorRead, kazooRead}, ownMarkers...)
)

// protected begins the names of a contender that has an id. Recipes count all nodes with the same id as one contender.
const protected = "_c_"

// idOf returns the beginning of the names of a lease's nodes.
func idOf(lease int64) string { return protected + "lease-" + strconv.FormatInt(lease, 10) + "-" }

// ticketOf returns the name of a lease's ticket. Curator sorts such a name after all contenders, so none waits for it.
func ticketOf(lease int64) string { return idOf(lease) + "ticket" }

// place is a node of a contender.
type place struct {
	name   string
	id     string // the same for all nodes of the contender
	marker string
	number int64
}

// placeOf reads the name of a node. It reports false if the node is no contender.
func placeOf(name string) (place, bool) {
	for _, marker := range allMarkers {
		i := strings.LastIndex(name, marker)
		if i < 0 {
			continue
		}
		if number, err := strconv.ParseInt(name[i+len(marker):], 10, 64); err == nil {
			p := place{name: name, id: name, marker: marker, number: number}
			if strings.HasPrefix(name, protected) {
				p.id = name[:i]
			}
			return p, true
		}
	}
	return place{}, false
}

// isKazooReader reports whether kazoo itself has made the node, for a ReadLock.
func (p place) isKazooReader() bool {
	return p.marker == kazooRead && !strings.HasPrefix(p.name, protected)
}

// placesOf returns the contenders' nodes among the children of a lock, the first one first.
func placesOf(children []string) (places []place) {
	for _, name := range children {
		if p, ok := placeOf(name); ok {
			places = append(places, p)
		}
	}
	slices.SortFunc(places, func(a, b place) int { return cmp.Compare(a.number, b.number) })
	return places
}
