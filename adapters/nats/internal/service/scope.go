package service

import (
	"encoding/json"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

const maxScoped = 1 << 20 // bytes of the largest body that scopeOf reads

// named has the keys of an operation that decide its scope.
type named struct {
	Op, Path, Mode string
	Create         bool
}

// scope returns the deepest path that covers all nodes which the operation can change, or "" for an invalid path.
func (n named) scope() string {
	path := n.Path
	if strings.HasSuffix(n.Mode, "sequential") && strings.HasPrefix(path, "/") { // the parent has the counter
		path = parentOf(path)
	}
	if sdk.ValidatePath(path) != nil {
		return ""
	}
	if n.Op == "put" || n.Create { // any parent may be missing
		first, _, _ := strings.Cut(path[1:], "/")
		return "/" + first
	}
	return path
}

// scopeOf returns the deepest path that covers all nodes which the body of a write names, or "" if it names none.
func scopeOf(body []byte) (scope string) {
	if len(body) > maxScoped {
		return "/"
	}
	var q struct {
		Path string
		Ops  []named
	}
	_ = json.Unmarshal(body, &q) // the endpoint refuses such a body
	for _, op := range append(q.Ops, named{Path: q.Path}) {
		if op.Path = op.scope(); op.Path == "" {
			continue
		}
		if scope == "" {
			scope = op.Path
		}
		for scope != "/" && scope != op.Path && !sdk.Below(op.Path, scope) {
			scope, _ = sdk.SplitPath(scope)
		}
	}
	return scope
}
