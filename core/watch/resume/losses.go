package resume

import (
	"maps"
	"slices"

	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire/watchext"
)

// maxLosses is the most subtrees that a replay names as lost. Beyond it, the replay names the whole tree.
const maxLosses = 1024

// losses has the subtrees of which a replay may lack events. It is nil for a client that does not ask for them.
type losses map[string]bool

// newLosses returns the losses that every replay for these watches has, because the feed leaves their nodes out.
func newLosses(w *sdk.Watches) losses {
	l := losses{}
	for _, root := range watchext.SystemRoots() {
		inside := func(path string) bool { return sdk.Below(path, root) }
		if slices.Contains(w.Recursive, "/") || slices.ContainsFunc(w.Recursive, inside) || slices.ContainsFunc(w.Persistent, inside) {
			l.add(root)
		}
	}
	return l
}

// open reports whether another loss would change what the client is told.
func (l losses) open() bool { return l != nil && !l["/"] }

func (l losses) add(path string) {
	if !l.open() {
		return
	}
	l[path] = true
	if path == "/" || len(l) > maxLosses {
		clear(l)
		l["/"] = true
	}
}

func (l losses) deliver(send func(*sdk.Event)) {
	for _, path := range slices.Sorted(maps.Keys(l)) {
		send(&sdk.Event{Kind: watchext.EventLost, Path: path, Zxid: -1})
	}
}

// LostPath returns the path by which a client is told that it may lack events of a node: the node, or else its nearest
// ancestor whose name the client may know. It reports false if roles hide the node. The caller holds the state.
func LostPath(state *fsm.State, who []sdk.Identity, path string) (string, bool) {
	if mayRead(state, who, path) {
		return path, true
	}
	most, _ := state.Accounts.Rights(who, path)
	if most&sdk.PermRead == 0 {
		return "", false
	}
	path = tree.NearestNode(state.Tree, path)
	for range maxClimb {
		parent, _ := sdk.SplitPath(path)
		if parent == "" || mayRead(state, who, parent) {
			return path, true
		}
		path = parent
	}
	return "/", true
}

// maxClimb limits the ancestors that LostPath tries, or a very deep path would cost its length squared.
const maxClimb = 32
