package tree

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// checkFamilies walks the tree and counts what families say without counting.
func checkFamilies(t *testing.T, tree *Tree) {
	t.Helper()
	paths := 0
	var walk func(path string, at number) (nodes, bytes int64)
	walk = func(path string, at number) (nodes, bytes int64) {
		n := tree.nodes.at(at)
		paths += len(path)
		if tree.nodes.path(at) != path {
			t.Errorf("%q believes it is %q", path, tree.nodes.path(at))
		}
		nodes, bytes = 1, int64(len(tree.nodes.data(n)))
		for _, name := range tree.nodes.names(n) {
			child := tree.nodes.child(at, name)
			if child == 0 || tree.nodes.at(child).parent != at {
				t.Fatalf("%q is not found, or does not know its parent", sdk.JoinPath(path, name))
			}
			below, size := walk(sdk.JoinPath(path, name), child)
			nodes, bytes = nodes+below, bytes+size
		}
		if got := tree.nodes.extent(at); got.nodes != nodes || got.bytes != bytes {
			t.Errorf("%q extends over %d nodes and %d bytes, want %d and %d", path, got.nodes, got.bytes, nodes, bytes)
		}
		meta := int64(len(tree.nodes.name(n))) + ACLBytes(tree.nodes.entries(n))
		for _, name := range tree.nodes.names(n) {
			meta += tree.nodes.extent(tree.nodes.child(at, name)).meta
		}
		if got := tree.nodes.extent(at).meta; got != meta {
			t.Errorf("%q has %d bytes of names and ACLs, want %d", path, got, meta)
		}
		if n.family != 0 && !slices.Equal(tree.nodes.names(n), tree.nodes.order(tree.nodes.families.at(n.family)).names) {
			t.Errorf("%q holds old names %q", path, tree.nodes.names(n))
		}
		if tree.nodes.children(n) != int64(len(tree.nodes.names(n))) {
			t.Errorf("%q has %d children, and names %q", path, tree.nodes.children(n), tree.nodes.names(n))
		}
		return nodes, bytes
	}
	if nodes, _ := walk(rootPath, tree.nodes.root); nodes != tree.Len() {
		t.Errorf("%d nodes, and Len is %d", nodes, tree.Len())
	}
	if tree.nodes.text != int64(paths) {
		t.Errorf("paths of %d bytes, want %d", tree.nodes.text, paths)
	}
}

func TestListOfChildrenIsSharedUntilItChanges(t *testing.T) {
	tree, op := New(), sdk.Op{Kind: sdk.OpGetChildren, Path: "/a"}
	list := func() []string {
		result, code := tree.Read(nil, &op)
		if code != sdk.OK {
			t.Fatal(code)
		}
		return result.Children
	}
	for _, path := range []string{"/a", "/a/y", "/a/x"} {
		mustWrite(t, tree, Actor{}, sdk.Op{Kind: sdk.OpCreate, Path: path})
	}
	first := list()
	if again := list(); &again[0] != &first[0] {
		t.Error("an unchanged list was made twice")
	}
	if n := testing.AllocsPerRun(100, func() { list() }); n != 0 {
		t.Errorf("%v allocations", n)
	}
	mustWrite(t, tree, Actor{}, sdk.Op{Kind: sdk.OpCreate, Path: "/a/w"})
	second := list()
	mustWrite(t, tree, Actor{}, sdk.Op{Kind: sdk.OpDelete, Path: "/a/x", Version: sdk.AnyVersion})
	third := list()
	for i, want := range [][]string{{"x", "y"}, {"w", "x", "y"}, {"w", "y"}} {
		if got := [][]string{first, second, third}[i]; !slices.Equal(got, want) || cap(got) != len(want) {
			t.Errorf("list %d became %q with room for %d", i, got, cap(got))
		}
	}
}

// TestListsOfManyChanges asks for a list now and then while children come, go and come back: it is always the one that
// would be made afresh.
func TestListsOfManyChanges(t *testing.T) {
	r, tree := rand.New(rand.NewPCG(8, 8)), New()
	for i := range 5_000 {
		path := fmt.Sprintf("/n%d", r.IntN(300))
		if tree.nodes.find(path) == 0 {
			mustWrite(t, tree, Actor{}, sdk.Op{Kind: sdk.OpCreate, Path: path})
		} else {
			mustWrite(t, tree, Actor{}, sdk.Op{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion})
		}
		if i%7 != 0 && (i%100 > 20 || r.IntN(2) == 0) {
			continue
		}
		f := tree.nodes.families.at(tree.nodes.at(tree.nodes.root).family)
		if got, want := tree.Children(rootPath), tree.nodes.order(f).names; !slices.Equal(got, want) || cap(got) != len(want) {
			t.Fatalf("after %d changes: %d names with room for %d, want %d:\n%q\n%q", i, len(got), cap(got), len(want), got, want)
		}
		if held := f.sorted.Load(); held.spent > 64+len(held.names) {
			t.Fatalf("a list of %d names holds the memory of %d that left", len(held.names), held.spent)
		}
	}
}

// TestReadersTogether is for the race detector: the first readers after a change all make the list.
func TestReadersTogether(t *testing.T) {
	tree := New()
	for i := range 100 {
		mustWrite(t, tree, Actor{}, sdk.Op{Kind: sdk.OpCreate, Path: fmt.Sprintf("/n%02d", i)})
		var readers sync.WaitGroup
		for range 4 {
			readers.Go(func() {
				if list := tree.Children(rootPath); len(list) != i+2 || !slices.IsSorted(list) {
					t.Errorf("children %q", list)
				}
			})
		}
		readers.Wait()
	}
}

// A clock can go back, and an imported node can have any numbers.
func TestRevisionKeepsEveryStat(t *testing.T) {
	values := []int64{0, 1, -1, 128, math.MaxInt32, math.MinInt32, math.MaxInt64, math.MinInt64}
	tree := New()
	for _, a := range values {
		for _, b := range values {
			want := sdk.Stat{Czxid: a, Pzxid: a, Mzxid: b, Ctime: b, Mtime: a, Version: int32(a), Aversion: int32(b), DataLength: 1}
			tree.Plant(&Foreign{Path: "/a", Data: []byte("x"), Stat: want})
			if data, _, got, _ := tree.Get("/a"); got != want || string(data) != "x" {
				t.Errorf("got %+v and %q, want %+v", got, data, want)
			}
		}
	}
}

// Eight times as many children allocate about eight times as much: no operation copies the list or the journal.
func TestCostOfManyChildrenIsLinear(t *testing.T) {
	cost := func(n int) uint64 {
		tree := New()
		var creates, deletes []sdk.Op
		for i := range n {
			creates = append(creates, sdk.Op{Kind: sdk.OpCreate, Path: fmt.Sprint("/", i), ACL: sdk.OpenACL()})
			deletes = append(deletes, sdk.Op{Kind: sdk.OpDelete, Path: creates[i].Path})
		}
		return allocated(func() {
			for i, ops := range [][]sdk.Op{creates, append(deletes, deletes[0]), deletes} { // the second fails at its end
				tree.Write(Stamp{}, Actor{}, &sdk.Op{Kind: sdk.OpMulti, Ops: ops}, nil)
				if got, want := len(tree.Children("/")), []int{n + 1, n + 1, 1}[i]; got != want {
					t.Fatalf("%d children after multi %d, want %d", got, i, want)
				}
			}
		})
	}
	if small, large := cost(1000), cost(8000); large > 12*small {
		t.Errorf("%d bytes for 1,000 children, %d for 8,000", small, large)
	}
}
