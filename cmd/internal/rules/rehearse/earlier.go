package rehearse

import (
	"errors"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// maxCreations limits the nodes that one scan reads only to learn their age.
const maxCreations = 100_000

// creations holds the zxids that created nodes, by path. It has 0 for a node that cannot be read.
type creations map[string]int64

// earlier is a live tree that can hide the nodes which were created after a zxid.
type earlier struct {
	live
	zxid        int64
	created     creations // of the whole scan
	metYounger  bool      // a read may have shown such a node
	hideYounger bool
}

// Get implements admit.Nodes.
func (e *earlier) Get(path string) sdk.Node {
	node := e.live.Get(path)
	if node.Stat.Czxid <= e.zxid {
		return node
	}
	e.metYounger = true
	if e.hideYounger {
		return sdk.Node{}
	}
	return node
}

// Children implements admit.Nodes.
func (e *earlier) Children(path string) ([]string, int64) {
	names, pzxid := e.live.Children(path)
	if pzxid <= e.zxid {
		return names, pzxid
	}
	e.metYounger = true
	switch {
	case !e.hideYounger:
		return names, pzxid
	case e.isYounger(path):
		return nil, 0
	}
	return slices.DeleteFunc(names, func(name string) bool { return e.isYounger(sdk.JoinPath(path, name)) }), pzxid
}

// isYounger reports whether a node is known to have been created after the zxid.
func (e *earlier) isYounger(path string) bool {
	_, known := e.created[path]
	if !known && len(e.created) < maxCreations && e.err == nil {
		_, stat, err := e.source.Get(e.ctx, path)
		if errors.Is(err, sdk.CodeNoAuth) || e.failed(path, err) {
			stat = sdk.Stat{}
		}
		e.created[path] = stat.Czxid
	}
	return e.created[path] > e.zxid
}
