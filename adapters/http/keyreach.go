package http

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access/granted"
)

// keyReach decides which keys a caller may find: those in the ranges of its roles, and those to which readable nodes lead
// from the top or from one of its grants.
type keyReach struct {
	call   *call
	root   sdk.KeyRoot
	top    string // the node above all keys of the request
	grants granted.Paths
	ranges []sdk.KeyPerm
	starts []string        // the sorted keys at which grants and ranges begin
	open   map[string]bool // whether the caller may read a node
}

// afterSlash is the lowest key above those that begin with a slash.
const afterSlash = "0"

func newKeyReach(c *call, root sdk.KeyRoot, top string) (*keyReach, error) {
	grants, err := grantsOf(c)
	if err != nil {
		return nil, err
	}
	view, err := viewOf(c)
	if err != nil {
		return nil, err
	}
	r := &keyReach{call: c, root: root, top: top, grants: grants, ranges: view.ranges, open: map[string]bool{}}
	for _, path := range grants.Below(top) {
		if key, ok := root.Key(path); ok {
			r.starts = append(r.starts, key, key+"/")
		} else if path == root.Parent(afterSlash) {
			r.starts = append(r.starts, afterSlash)
		}
	}
	for _, keys := range r.ranges {
		if keys.Root == root && keys.Perms&sdk.PermRead != 0 {
			r.starts = append(r.starts, keys.Span.Start)
		}
	}
	slices.Sort(r.starts)
	return r, nil
}

// from returns a key itself if the caller may find it. Otherwise it returns the next key that is worth a look, or "" if
// there is none. So the keys of other teams cost one step, however many they are.
func (r *keyReach) from(key string) (string, error) {
	private, err := r.privateAbove(r.root.Path(key))
	if err != nil || private == "" {
		return key, err
	}
	end := "" // of the keys below the private node
	if parent, ok := r.root.Key(private); ok {
		end = parent + afterSlash
	} else if private != string(r.root) && key < "/" { // the parent of the keys without a leading slash
		end = "/"
	}
	next, _ := slices.BinarySearch(r.starts, key+"\x00")
	if next < len(r.starts) && (end == "" || r.starts[next] < end) {
		return r.starts[next], nil
	}
	return end, nil
}

// privateAbove returns the highest node that hides a path from the caller, or "".
func (r *keyReach) privateAbove(path string) (string, error) {
	if sdk.KeyPermsAt(r.ranges, path)&sdk.PermRead != 0 {
		return "", nil
	}
	var above []string
	for len(path) > len(r.top) && !r.grants.Has(path) {
		path, _ = sdk.SplitPath(path)
		above = append(above, path)
	}
	for _, node := range slices.Backward(above) {
		if _, known := r.open[node]; !known {
			m, err := r.call.do(sdk.Op{Kind: sdk.OpGetData, Path: node})
			if err != nil && !isHiddenOrGone(m.Code) {
				return "", err
			}
			r.open[node] = err == nil
		}
		if !r.open[node] {
			return node, nil
		}
	}
	return "", nil
}
