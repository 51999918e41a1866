package lint

import (
	"go/ast"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// An update replaces the whole configuration of a NATS stream, so an update without the lock can undo another.
func TestOneFunctionUpdatesStreams(t *testing.T) {
	updates := []string{"UpdateStream", "CreateOrUpdateStream", "UpdateKeyValue", "CreateOrUpdateKeyValue", "JSApiStreamUpdateT"}
	allowed := 0
	for _, s := range sources(t) {
		name := filepath.ToSlash(s.name)
		if s.test || !strings.HasPrefix(name, "adapters/nats/") {
			continue
		}
		for node := range ast.Preorder(s.ast) {
			switch selector, ok := node.(*ast.SelectorExpr); {
			case !ok || !slices.Contains(updates, selector.Sel.Name):
			case name == "adapters/nats/internal/jsapi/change.go":
				allowed++
			default:
				t.Errorf("%s: call jsapi.ChangeStream instead of %s", name, selector.Sel.Name)
			}
		}
	}
	if allowed != 1 {
		t.Errorf("the rule finds %d updates in jsapi, want 1", allowed)
	}
}
