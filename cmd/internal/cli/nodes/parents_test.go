package nodes

import (
	"context"
	"errors"
	"maps"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// validatedTree fakes a tree whose validator accepts only certain data. Like a server, it judges a write before it looks
// for the parent.
type validatedTree struct {
	nodes   map[string]string
	accepts map[string]bool // "" is a node without data
}

func (r validatedTree) Create(_ context.Context, path string, data []byte, _ sdk.CreateMode, _ []sdk.ACL) (string, error) {
	parent, _ := sdk.SplitPath(path)
	if _, there := r.nodes[path]; there {
		return "", sdk.CodeNodeExists
	}
	if !r.accepts[string(data)] {
		return "", sdk.CodeBadArguments
	}
	if _, there := r.nodes[parent]; !there && parent != "/" {
		return "", sdk.CodeNoNode
	}
	r.nodes[path] = string(data)
	return path, nil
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
		tree := validatedTree{map[string]string{}, test.accepts}
		_, err := (&parentCreator{client: tree}).create(t.Context(), "/a/b/c", []byte("[1]"), sdk.ModePersistent, nil)
		if !errors.Is(err, test.err) || !maps.Equal(tree.nodes, test.want) {
			t.Errorf("accepting %v: %v, %v; want %v, %v", test.accepts, tree.nodes, err, test.want, test.err)
		}
	}
}
