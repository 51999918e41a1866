package recipes

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// Layout is how the nodes of a recipe are named. Programs that coordinate with each other use the same.
type Layout int

// The layouts. Programs in Go that use different ones for the same lock, election or semaphore exclude each other, because
// they know all names. They still warn: see [LayoutError].
const (
	// Curator is that of InterProcessMutex and LeaderSelector. Kazoo's Lock knows these nodes too, when it is created with
	// extra_lock_patterns=["-lock-"].
	Curator Layout = iota
	// Kazoo is that of Lock and Election.
	Kazoo
	// CuratorLatch is that of LeaderLatch.
	CuratorLatch
)

// What stands in the names of contenders before their number.
const (
	curatorLock  = "lock-"
	curatorLatch = "latch-"
	curatorWrite = "__WRIT__"
	curatorRead  = "__READ__"
	kazooLock    = "__lock__"
	kazooRead    = "__rlock__"
)

// lockName is what a contender for an exclusive lock is called.
func (l Layout) lockName() string {
	switch l {
	case Kazoo:
		return kazooLock
	case CuratorLatch:
		return curatorLatch
	}
	return curatorLock
}

// scheme is a set of names that a recipe of Curator or kazoo recognizes. Such a recipe ignores all other contenders.
type scheme struct {
	layout            Layout
	exclusive, shared string // shared is "" if the recipe has no readers
}

var schemes = []scheme{
	{Curator, curatorLock, ""},
	{CuratorLatch, curatorLatch, ""},
	{Curator, curatorWrite, curatorRead},
	{Kazoo, kazooLock, kazooRead},
}

// marker returns what stands before the number in the name of a contender.
func (s scheme) marker(shared bool) string {
	if shared && s.shared != "" {
		return s.shared
	}
	return s.exclusive
}

// place is that of a contender in the queue of a lock.
type place struct {
	name    string
	number  int64    // by which the server counts the children
	shared  bool     // a reader, which holds the lock together with other readers
	id      string   // the protected prefix of its names, or else the whole name
	twins   []string // its further nodes, which follow the first directly
	schemes []scheme // of its nodes, in their order
}

// protectedPrefix begins the names from client.Client.CreateProtected. A random ID follows it.
const protectedPrefix = "_c_"

// placeOf reads the name of a contender. Other nodes have no place.
func placeOf(name string) (place, bool) {
	for _, s := range schemes {
		for _, shared := range []bool{false, true} {
			marker := s.marker(shared)
			i := strings.LastIndex(name, marker)
			if i < 0 {
				continue
			}
			if number, err := strconv.ParseInt(name[i+len(marker):], 10, 64); err == nil {
				p := place{name: name, number: number, shared: shared, id: name, schemes: []scheme{s}}
				if strings.HasPrefix(name, protectedPrefix) {
					p.id = name[:i]
				}
				return p, true
			}
		}
	}
	return place{}, false
}

// line is the queue of a lock: the contenders among the children of its node, the first one first.
func line(children []string) []place {
	var nodes, places []place
	for _, name := range children {
		if p, ok := placeOf(name); ok {
			nodes = append(nodes, p)
		}
	}
	slices.SortFunc(nodes, func(a, b place) int { return cmp.Compare(a.number, b.number) })
	for _, p := range nodes {
		if last := len(places) - 1; last >= 0 && places[last].id == p.id && !places[last].recognizes(p) {
			places[last].twins = append(places[last].twins, p.name)
			places[last].schemes = append(places[last].schemes, p.schemes...)
		} else {
			places = append(places, p)
		}
	}
	return places
}

// isKazooReader reports whether kazoo itself has made the node, for a ReadLock.
func (p place) isKazooReader() bool {
	return p.shared && p.schemes[0].layout == Kazoo && !strings.HasPrefix(p.name, protectedPrefix)
}

// recognizes reports whether two contenders have nodes of the same scheme.
func (p place) recognizes(other place) bool {
	return slices.ContainsFunc(p.schemes, func(s scheme) bool { return slices.Contains(other.schemes, s) })
}

// stranger returns the first contender that may ignore p, because they have no scheme in common.
func (p place) stranger(line []place) (place, bool) {
	for _, other := range line {
		if !p.recognizes(other) {
			return other, true
		}
	}
	return place{}, false
}

// ahead is the contender that the one called own waits for, "" for none: the last one before it with which it cannot
// share the lock. Found is false when own is not in the line.
func ahead(line []place, own string) (name string, found bool) {
	i := slices.IndexFunc(line, func(p place) bool { return p.name == own })
	if i < 0 {
		return "", false
	}
	for _, p := range slices.Backward(line[:i]) {
		if !p.shared || !line[i].shared {
			return p.name, true
		}
	}
	return "", true
}
