package resume

import (
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// The search below the recursive watches of one request holds the read lock, so it ends after gapBytes. A node counts its
// path and gapNodeBytes.
const (
	gapBytes     = 1 << 20
	gapNodeBytes = 256
)

// gap stands for transactions that a client has missed and the feed has dropped. It derives events from the tree instead.
type gap struct {
	tree        *tree.Tree
	after, last int64 // the zxids before the gap and at its end
	spent       int   // of gapBytes
	events      []sdk.Event
}

// derive returns the events for persistent and recursive watches. The caller holds the state.
func (g *gap) derive(persistent, recursive []string) []sdk.Event {
	for _, path := range persistent {
		if stat, ok := g.compare(path); ok && g.childrenChanged(stat) {
			g.add(sdk.EventChildrenChanged, path)
		}
	}
	for level := recursive; len(level) > 0; {
		level = g.descend(level)
	}
	return g.events
}

// descend adds the events of nodes under a recursive watch, and returns their children. The names of deleted children are
// lost, and clients drop EventChildrenChanged for such a watch. So the parent gets EventDataChanged, as does a node whose
// children are too many to search.
func (g *gap) descend(paths []string) (children []string) {
	for _, path := range paths {
		stat, ok := g.compare(path)
		if !ok {
			continue
		}
		fits := int64(stat.NumChildren)*int64(gapNodeBytes+len(path)) <= int64(max(gapBytes-g.spent, 0))
		if !fits || g.childrenChanged(stat) {
			g.add(sdk.EventDataChanged, path)
		}
		if fits {
			for _, name := range g.tree.Children(path) {
				children = append(children, sdk.JoinPath(path, name))
				g.spent += gapNodeBytes + len(path) + len(name)
			}
		}
	}
	return children
}

// compare adds the event of a node itself. It reports false if the node is missing, or is one that the feed leaves out.
func (g *gap) compare(path string) (sdk.Stat, bool) {
	if sdk.ValidatePath(path) != nil || feed.Skip(path) {
		return sdk.Stat{}, false
	}
	stat, ok := g.tree.Stat(path)
	switch {
	case !ok:
		if above, _ := g.tree.Stat(tree.NearestNode(g.tree, path)); above.Pzxid > g.after {
			g.add(sdk.EventDeleted, path)
		}
	case g.has(stat.Czxid):
		g.add(sdk.EventCreated, path)
	case g.has(stat.Mzxid):
		g.add(sdk.EventDataChanged, path)
	}
	return stat, ok
}

func (g *gap) has(zxid int64) bool { return g.after < zxid && zxid <= g.last }

// childrenChanged reports whether a child may have come or gone in the gap. A later change hides one in the gap.
func (g *gap) childrenChanged(stat sdk.Stat) bool {
	return stat.Czxid <= g.last && stat.Pzxid > g.after && stat.Cversion != 0
}

func (g *gap) add(kind sdk.EventKind, path string) {
	g.events = append(g.events, sdk.Event{Kind: kind, Path: path, Zxid: g.last})
}
