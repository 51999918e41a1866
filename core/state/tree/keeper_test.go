package tree

import (
	"fmt"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// withChildren returns a tree whose node /a has so many children with the given data.
func withChildren(t *testing.T, children int, data []byte) *Tree {
	tree := New()
	for i := range children {
		if _, code, _ := tree.Write(Stamp{Zxid: 1}, Actor{}, &sdk.Op{Kind: sdk.OpPut, Path: fmt.Sprint("/a/", i), Data: data}, nil); code != sdk.OK {
			t.Fatal(code)
		}
	}
	return tree
}

// ClickHouse deletes in portions after CodeNotEmpty, so that is also the code for Grove's own limit.
func TestRemoveRecursiveStopsAtTheLimitOfATransaction(t *testing.T) {
	skipIfShort(t)
	tree := withChildren(t, sdk.MaxTransactionNodes, nil)
	remove := func(path string) (sdk.Code, int) {
		_, code, effects := tree.Write(Stamp{Zxid: 2}, Actor{}, &sdk.Op{Kind: sdk.OpRemoveRecursive, Path: path, Limit: 1 << 30}, nil)
		return code, len(effects)
	}
	if code, deleted := remove("/a"); code != sdk.CodeNotEmpty || deleted != 0 {
		t.Errorf("one node above the limit: %v, and %d are deleted", code, deleted)
	}
	if r, _ := tree.Read(nil, &sdk.Op{Kind: sdk.OpListRecursive, Path: "/", Limit: 5000}); len(r.Children) != 5000 {
		t.Errorf("a list with the limit 5000 has %d paths", len(r.Children))
	}
	remove("/a/0")
	if code, deleted := remove("/a"); code != sdk.OK || deleted != sdk.MaxTransactionNodes {
		t.Errorf("at the limit: %v, and %d are deleted", code, deleted)
	}
}

func TestKeepersReadsAreBounded(t *testing.T) {
	many, large := withChildren(t, 1023, nil), withChildren(t, 1, make([]byte, 1<<20-100))
	for _, c := range []struct {
		tree *Tree
		read sdk.Op
		most int
	}{
		{many, sdk.Op{Kind: sdk.OpFilteredList, Path: "/a", Filter: sdk.EphemeralChildren}, 256},
		{many, sdk.Op{Kind: sdk.OpListWithData, Path: "/a", WithStats: true}, 256},
		{many, sdk.Op{Kind: sdk.OpListRecursive, Path: "/a", Limit: 1 << 30}, 256},
		{large, sdk.Op{Kind: sdk.OpGetData, Path: "/a/0"}, 256},
		{large, sdk.Op{Kind: sdk.OpListWithData, Path: "/a", WithData: true}, 256},
	} {
		for n, want := range map[int]sdk.Code{c.most: sdk.OK, c.most + 1: sdk.CodeMarshallingError} {
			if _, code := c.tree.Read(nil, &sdk.Op{Kind: sdk.OpKeeperMultiRead, Ops: slices.Repeat([]sdk.Op{c.read}, n)}); code != want {
				t.Errorf("%d times %v: %v, want %v", n, c.read.Kind, code, want)
			}
		}
	}
}
