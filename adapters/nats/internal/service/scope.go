package service

import (
	"encoding/json"

	"github.com/grove-coordination/grove/sdk"
)

const maxScoped = 1 << 20 // bytes of the largest body that scopeOf reads

// scopeOf returns the deepest path that covers all nodes which the body of a write names, or "" if it names none.
func scopeOf(body []byte) (scope string) {
	if len(body) > maxScoped {
		return "/"
	}
	type named struct{ Path string }
	var q struct {
		named
		Ops []named
	}
	_ = json.Unmarshal(body, &q) // the endpoint refuses such a body
	for _, op := range append(q.Ops, q.named) {
		if sdk.ValidatePath(op.Path) != nil {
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
