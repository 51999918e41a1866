package nodes

import (
	"context"
	"errors"
	"maps"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/sdk"
)

// validatedTree fakes a tree whose validator accepts only certain data. Like a server, it judges a write before it looks
// for the parent.
type validatedTree struct {
	nodes    map[string]string
	accepts  map[string]bool // "" is a node without data
	forbids  string          // a path that it refuses with any data
	requests int
}

func (r *validatedTree) Do(_ context.Context, op sdk.Op) (sdk.Result, error) {
	r.requests++
	parent, _ := sdk.SplitPath(op.Path)
	_, there := r.nodes[op.Path]
	_, hasParent := r.nodes[parent]
	switch {
	case op.Kind != sdk.OpCreate && (there || op.Path == "/"):
		return sdk.Result{ACL: sdk.OpenACL()}, nil
	case op.Kind != sdk.OpCreate:
		return sdk.Result{}, sdk.CodeNoNode
	case there:
		return sdk.Result{}, sdk.CodeNodeExists
	case !r.accepts[string(op.Data)] || op.Path == r.forbids:
		return sdk.Result{}, sdk.CodeBadArguments
	case !hasParent && parent != "/":
		return sdk.Result{}, sdk.CodeNoNode
	}
	r.nodes[op.Path] = string(op.Data)
	return sdk.Result{Path: op.Path}, nil
}

// TestRefusingADeepPathTakesFewRequests: a refused parent does not make the command try the parents below it twice each.
func TestRefusingADeepPathTakesFewRequests(t *testing.T) {
	for depth, want := range map[int]error{20: sdk.CodeBadArguments, 5000: sdk.CodeBadArguments, 50_000: subtree.ErrTooDeep} {
		tree := &validatedTree{nodes: map[string]string{}, accepts: map[string]bool{"": true, "{}": true}, forbids: "/a"}
		_, err := (&parentCreator{client: tree}).create(t.Context(), sdk.Op{Kind: sdk.OpCreate, Path: strings.Repeat("/a", depth)})
		if !errors.Is(err, want) || tree.requests > 50 {
			t.Errorf("depth %d: %v after %d requests", depth, err, tree.requests)
		}
	}
}

// TestParentsUnderARule: parents have no data, unless a validator refuses that and accepts an empty object.
func TestParentsUnderARule(t *testing.T) {
	for _, test := range []struct {
		accepts map[string]bool
		want    map[string]string
		err     error
	}{
		{map[string]bool{"": true, "[1]": true}, map[string]string{"/a": "", "/a/b": "", "/a/b/c": "[1]"}, nil},
		{map[string]bool{"{}": true, "[1]": true}, map[string]string{"/a": "{}", "/a/b": "{}", "/a/b/c": "[1]"}, nil},
		{map[string]bool{"[1]": true}, map[string]string{}, sdk.CodeBadArguments},
		{map[string]bool{"": true}, map[string]string{}, sdk.CodeBadArguments},
	} {
		tree := &validatedTree{nodes: map[string]string{}, accepts: test.accepts}
		_, err := (&parentCreator{client: tree}).create(t.Context(), sdk.Op{Kind: sdk.OpCreate, Path: "/a/b/c", Data: []byte("[1]")})
		if !errors.Is(err, test.err) || !maps.Equal(tree.nodes, test.want) {
			t.Errorf("accepting %v: %v, %v; want %v, %v", test.accepts, tree.nodes, err, test.want, test.err)
		}
	}
}
