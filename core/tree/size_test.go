package tree

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"runtime"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// allocated is the number of bytes that a function allocates.
func allocated(do func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	do()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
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

// A snapshot needs no memory for each node that it writes, or that is created meanwhile.
func TestSnapshotTakesNoMemoryForEachNode(t *testing.T) {
	const parents, children = 50, 1000
	tree := New()
	image := tree.Capture()
	defer image.Release()
	for i := range parents {
		mustWrite(t, tree, Actor{}, sdk.Op{Kind: sdk.OpCreate, Path: fmt.Sprint("/", i)})
		for j := range children {
			mustWrite(t, tree, Actor{}, sdk.Op{Kind: sdk.OpCreate, Path: fmt.Sprint("/", i, "/", j)})
		}
	}
	if born := &image.layer.born; len(born.spans)+len(born.others) != 1 {
		t.Errorf("the image has %d spans and %d single numbers", len(born.spans), len(born.others))
	}
	if got := allocated(func() { _ = tree.Save(io.Discard) }); got > 12*parents*children {
		t.Errorf("Save allocates %d bytes", got)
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

func TestListLongerThanAFrameIsRefused(t *testing.T) {
	tree := New()
	tree.nodes.families.at(tree.nodes.at(tree.nodes.root).family).listed = maxListed - 4 - int64(len("a"))
	for _, step := range []struct {
		op   sdk.Op
		want sdk.Code
	}{
		{sdk.Op{Kind: sdk.OpCreate, Path: "/a"}, sdk.OK},
		{sdk.Op{Kind: sdk.OpCreate, Path: "/b"}, sdk.CodeMarshallingError},
		{sdk.Op{Kind: sdk.OpDelete, Path: "/a"}, sdk.OK},
	} {
		mustWrite(t, tree, Actor{}, step.op)
		for kind, want := range map[sdk.OpKind]sdk.Code{sdk.OpGetChildren: step.want, sdk.OpGetChildren2: step.want, sdk.OpExists: sdk.OK} {
			if _, code := tree.Read(nil, &sdk.Op{Kind: kind, Path: "/"}); code != want {
				t.Errorf("%v after %v %s: %v, want %v", kind, step.op.Kind, step.op.Path, code, want)
			}
		}
	}
}

func TestDecoderReadsNumbersOfEveryLength(t *testing.T) {
	for shift := range 65 {
		for _, want := range []uint64{math.MaxUint64 >> shift, 1 << shift, 0x9e3779b97f4a7c15 >> shift} {
			const rest = "\xff\x01\xff\x7f\xff\xff\xff\xff\x01"
			d := decoder{chunkReader: &chunkReader{left: append(binary.AppendUvarint(nil, want), rest...)}}
			if got := d.uvarint(); got != want || string(d.left) != rest {
				t.Errorf("%#x is read as %#x, and %d bytes are left", want, got, len(d.left))
			}
		}
	}
}
