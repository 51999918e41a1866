package rehearse

import (
	"context"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// aged has nodes that were created in the order /a, /b, /c. It counts the reads of these three.
type aged struct {
	nodes
	setLast string
	reads   int
}

func (a *aged) Get(ctx context.Context, path string) ([]byte, sdk.Stat, error) {
	if a.nodes[path] != "" {
		a.reads++
	}
	data, stat, err := a.nodes.Get(ctx, path)
	stat.Czxid = int64(slices.Index([]string{"/", "/a", "/b", "/c"}, path))
	stat.Mzxid = stat.Czxid
	if path == a.setLast {
		stat.Mzxid, stat.Version = 4, 1
	}
	return data, stat, err
}

func (a *aged) Children(ctx context.Context, path string) ([]string, sdk.Stat, error) {
	names, _, err := a.nodes.Children(ctx, path)
	return names, sdk.Stat{Pzxid: 3}, err
}

func TestScanDoesNotBlameANodeForYoungerOnes(t *testing.T) {
	const unique = "after.children(parent).all(p, p == path || after.data(p) != new)"
	for _, test := range []struct {
		cel, values, setLast, found string
		undecided, reads            int
	}{
		{cel: "before.children(parent).all(p, before.data(p) < new)", values: "123", undecided: 2},
		{cel: "before.children(parent).all(p, before.data(p) < new)", values: "213", found: "/b", undecided: 1},
		{cel: unique, values: "121", found: "/c", undecided: 1},
		{cel: unique, values: "121", setLast: "/a", found: "/a/c"},
		{cel: "!before.has('/b')", values: "123", found: "/c", undecided: 1},
		{cel: "before.children(parent).size() < 1", values: "123", found: "/b/c", undecided: 1, reads: 6},
		{cel: "new > 3", values: "123", found: "/a/b/c", reads: 3},
	} {
		r, err := Open(t.Context(), nil, Config{Rule: admit.Rule{Paths: []string{"/*"}, CEL: test.cel}})
		if err != nil {
			t.Fatal(err)
		}
		tree := &aged{nodes: nodes{"/": "", "/a": test.values[:1], "/b": test.values[1:2], "/c": test.values[2:]}, setLast: test.setLast}
		found := ""
		count, err := r.Scan(t.Context(), tree, "/", func(f Finding) error {
			found += f.Path
			return nil
		})
		if err != nil || found != test.found || count.Undecided != test.undecided || test.reads > 0 && tree.reads > test.reads {
			t.Errorf("%+v: found %q, %+v, %d reads, %v", test, found, count, tree.reads, err)
		}
		r.Close()
	}
}
