package watch

import "github.com/grove-coordination/grove/sdk"

// Lasting are the watches of one client that stay: the paths that it watches persistently, and recursively. It is made to
// look at much of the feed: a change costs as many look-ups as its path is deep, however many watches there are.
type Lasting struct {
	persistent, recursive map[string]int64 // up to which zxid the client has read the events of each, 0 for not known
	shortest              int              // bytes of a path of recursive
	long                  map[int]struct{} // the lengths of those paths
}

// NewLasting makes them of lists of paths, which it keeps.
func NewLasting(persistent, recursive []string) *Lasting {
	l := &Lasting{persistent: set(persistent), recursive: set(recursive), long: make(map[int]struct{})}
	for _, path := range recursive {
		if len(l.long) == 0 || len(path) < l.shortest {
			l.shortest = len(path)
		}
		l.long[len(path)] = struct{}{}
	}
	return l
}

func set(paths []string) map[string]int64 {
	set := make(map[string]int64, len(paths))
	for _, path := range paths {
		set[path] = 0
	}
	return set
}

// Missed gives emit, in order, the events of transaction t that the client would have been told: what Fire makes of each
// change in turn, with the zxid of t, but for what it has read according to Skip. It asks for no permission, which the feed
// does not carry.
func (l *Lasting) Missed(t *sdk.Transaction, emit func(sdk.Event)) {
	for i := range t.Changes {
		c := &t.Changes[i]
		if c.Kind == sdk.ACLChanged {
			continue
		}
		if l.watches(c.Path, t.Zxid) {
			emit(sdk.Event{Kind: ofNode(c.Kind), Path: c.Path, Zxid: t.Zxid})
		}
		if c.Kind == sdk.Changed {
			continue
		}
		if parent, _ := sdk.SplitPath(c.Path); misses(l.persistent, parent, t.Zxid) {
			emit(sdk.Event{Kind: sdk.EventChildrenChanged, Path: parent, Zxid: t.Zxid})
		}
	}
}

// ChangedACLs passes to emit the watched nodes whose ACL a transaction has changed.
func (l *Lasting) ChangedACLs(t *sdk.Transaction, emit func(path string)) {
	for i := range t.Changes {
		if c := &t.Changes[i]; c.Kind == sdk.ACLChanged && l.watches(c.Path, t.Zxid) {
			emit(c.Path)
		}
	}
}

// watches reports whether what a transaction did to a node is told. Of what lies above it only paths as long as one that is
// watched are looked up: a very deep path must not cost its length squared.
func (l *Lasting) watches(path string, zxid int64) bool {
	if misses(l.persistent, path, zxid) {
		return true
	}
	for len(l.recursive) > 0 && path != "" && len(path) >= l.shortest {
		if _, ok := l.long[len(path)]; ok && misses(l.recursive, path, zxid) {
			return true
		}
		path, _ = sdk.SplitPath(path)
	}
	return false
}

// misses reports whether a path is watched, and the client has not read the events of a transaction there.
func misses(watches map[string]int64, path string, zxid int64) bool {
	upTo, ok := watches[path]
	return ok && zxid > upTo
}

// ofNode is the event that a change of a node is to those who watch the node itself.
func ofNode(kind sdk.ChangeKind) sdk.EventKind {
	switch kind {
	case sdk.Created:
		return sdk.EventCreated
	case sdk.Deleted:
		return sdk.EventDeleted
	}
	return sdk.EventDataChanged
}
