package events

import "time"

// A response costs the member and the client several times as much as a further event in it. So the hub delays the next
// wakeup of a large group, and each watcher gets the events of that delay in one response. The first event does not wait.
const (
	largeGroup     = 64 // watchers
	restPerWatcher = 30 * time.Microsecond
	maxGroupRest   = 10 * time.Millisecond
)

// group is the watchers of one span. The hub's lock guards it.
type group struct {
	hub      *Hub
	watchers watcherSet
	resting  bool // a timer will wake the watchers that fall behind meanwhile
	missed   bool // a watcher has fallen behind during this rest
}

// notify tells the watchers that a revision has changed one of their keys. It accepts nil.
func (g *group) notify(revision int64) {
	if g == nil {
		return
	}
	for w := range g.watchers {
		if w.next != 0 || revision < w.start {
			continue
		}
		if g.resting {
			w.enqueue(revision)
			g.missed = true
		} else {
			w.fallBehind(revision)
		}
	}
	if !g.resting {
		g.rest()
	}
}

func (g *group) isLarge() bool { return len(g.watchers) >= largeGroup }

// rest begins a rest if the group is large.
func (g *group) rest() {
	g.resting = g.isLarge()
	if g.resting {
		time.AfterFunc(min(time.Duration(len(g.watchers))*restPerWatcher, maxGroupRest), g.endRest)
	}
}

// endRest wakes the watchers that have fallen behind. If there are any, the next rest begins.
func (g *group) endRest() {
	g.hub.mu.Lock()
	defer g.hub.mu.Unlock()
	g.resting = false
	if !g.missed {
		return
	}
	for w := range g.watchers {
		if w.next != 0 {
			signal(w.owner.wake)
		}
	}
	g.missed = false
	g.rest()
}
