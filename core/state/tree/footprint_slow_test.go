//go:build slow

package tree

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// For each kind of node, the footprint is within a quarter of the heap that the tree takes, and a snapshot keeps it.
func TestFootprintIsCloseToTheHeap(t *testing.T) {
	skipIfShort(t)
	for name, kind := range map[string]struct {
		count int
		shape func(i int, op *sdk.Op)
	}{
		"empty":      {40000, func(int, *sdk.Op) {}},
		"100 bytes":  {40000, func(_ int, op *sdk.Op) { op.Data = make([]byte, 100) }},
		"100 KB":     {100, func(_ int, op *sdk.Op) { op.Data = make([]byte, 100000) }},
		"long names": {10000, func(_ int, op *sdk.Op) { op.Path += strings.Repeat("x", 500) }},
		"ephemeral":  {40000, func(_ int, op *sdk.Op) { op.Mode = sdk.ModeEphemeral }},
		"containers": {40000, func(_ int, op *sdk.Op) { op.Kind, op.Mode = sdk.OpCreateContainer, sdk.ModeContainer }},
		"parents": {40000, func(i int, op *sdk.Op) {
			if i%2 == 1 {
				op.Path = fmt.Sprint("/n", i-1, "/child")
			}
		}},
		"own ACLs": {20000, func(i int, op *sdk.Op) {
			op.ACL = []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Identity{Scheme: "digest", ID: fmt.Sprintf("user%d:%028d", i, i)}}}
		}},
	} {
		before, tree := liveBytes(), New()
		for i := range kind.count {
			op := sdk.Op{Kind: sdk.OpCreate, Path: fmt.Sprint("/n", i), ACL: sdk.OpenACL()}
			kind.shape(i, &op)
			mustWrite(t, tree, filler, op)
		}
		heap, footprint := liveBytes()-before, tree.Footprint()
		if t.Logf("%s: footprint %d, heap %d", name, footprint, heap); footprint < heap*3/4 || footprint > heap*5/4 {
			t.Errorf("%s: the footprint is too far from the heap", name)
		}
		var snapshot bytes.Buffer
		if err := tree.Save(&snapshot); err != nil {
			t.Fatal(err)
		}
		if loaded, err := Load(&snapshot); err != nil || loaded.Footprint() != footprint {
			t.Errorf("%s: the footprint of %d is another after a snapshot, or: %v", name, footprint, err)
		}
	}
}
