//go:build slow

package tree

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// TestManyImages captures images between random writes, walks and saves them in pieces while writes go on, and releases
// them in no order: each is the tree as it was when it was captured, at every path.
func TestManyImages(t *testing.T) {
	skipIfShort(t)
	for seed := range uint64(30) {
		r := rand.New(rand.NewPCG(seed, 10))
		tree, zxid := New(), int64(0)
		write := func() {
			for range r.IntN(4) {
				zxid++
				randomWrite(r, tree, zxid)
			}
		}
		var held []copied
		for range 150 {
			write()
			switch at := r.IntN(max(len(held), 1)); {
			case len(held) < 2 || len(held) < 6 && r.IntN(3) == 0:
				held = append(held, copied{tree.Capture(), saved(t, tree), deepCopy(tree, rootPath)})
			case r.IntN(2) == 0:
				checkImage(t, held[at].image, held[at].saved, write)
			case r.IntN(2) == 0:
				checkWalk(t, r, &held[at], write)
			default:
				held[at].image.Release()
				held = slices.Delete(held, at, at+1)
			}
		}
		for i := range held {
			checkWalk(t, r, &held[i], write)
			held[i].image.Release()
		}
		if tree.layers.oldest != nil {
			t.Fatal("a layer is left")
		}
		tree.EndSession(Stamp{}, 9, nil) // a write, after which nobody wants what went
		tree.bury(len(tree.limbo))
		checkFamilies(t, tree)
		checkBlocks(t, tree)
	}
}

// copied is an image, and what the tree was when it was captured.
type copied struct {
	image *Image
	saved []byte
	nodes []Node
}

// deepCopy lists what there is at a path and below it by reading the tree.
func deepCopy(tree *Tree, path string) []Node {
	data, acl, stat, ok := tree.Get(path)
	if !ok {
		return nil
	}
	nodes := []Node{{Path: path, Data: data, ACL: acl, Stat: stat}}
	for _, name := range tree.Children(path) {
		nodes = append(nodes, deepCopy(tree, sdk.JoinPath(path, name))...)
	}
	return nodes
}

// checkWalk walks an image from a random path on, a few nodes at a time.
func checkWalk(t *testing.T, r *rand.Rand, c *copied, write func()) {
	t.Helper()
	path := rootPath
	if len(c.nodes) > 0 && r.IntN(2) == 0 {
		path = c.nodes[r.IntN(len(c.nodes))].Path
	}
	if r.IntN(8) == 0 {
		path = randomOp(r).Path
	}
	var want, got []Node
	for _, n := range c.nodes {
		if sdk.Below(n.Path, path) {
			want = append(want, n)
		}
	}
	walk := c.image.Walk(path, &intruder{write: write})
	for dst := make([]Node, 1+r.IntN(3)); ; {
		n := walk.Next(dst)
		if n == 0 {
			break
		}
		got = append(got, dst[:n]...)
	}
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("walk from %s:\n got %+v\nwant %+v", path, got, want)
	}
}
