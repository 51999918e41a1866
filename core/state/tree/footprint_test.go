package tree

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

func liveBytes() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // the first one only moves what pools hold
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

var filler = Actor{Session: 1, Identities: []sdk.Identity{sdk.Super}}

// Nodes that are deleted during a snapshot leave the footprint at once, and the heap by Reclaim after the snapshot.
func TestDeletesDuringAnImageAreReclaimed(t *testing.T) {
	const count, size = 20, 1 << 20
	tree := New()
	empty := tree.Footprint()
	for i := range count {
		mustWrite(t, tree, filler, sdk.Op{Kind: sdk.OpCreate, Path: fmt.Sprint("/n", i), Data: make([]byte, size), ACL: sdk.OpenACL()})
	}
	image := tree.Capture()
	for i := range count {
		mustWrite(t, tree, filler, sdk.Op{Kind: sdk.OpDelete, Path: fmt.Sprint("/n", i), Version: sdk.AnyVersion})
	}
	if tree.Footprint() != empty || tree.Reclaimable() {
		t.Errorf("footprint %d, want %d; reclaimable %v", tree.Footprint(), empty, tree.Reclaimable())
	}
	image.Release()
	before := liveBytes()
	for tree.Reclaimable() {
		tree.Reclaim(3)
	}
	if freed := before - liveBytes(); freed < (count-1)*size {
		t.Errorf("only %d bytes were freed", freed)
	}
	runtime.KeepAlive(tree)
}

// An image keeps only what it has captured, however much a client writes and deletes meanwhile.
func TestImageKeepsNoLaterDataOfDeletedNodes(t *testing.T) {
	const count, size = 100, 32 << 10
	tree := New()
	for i := range count {
		mustWrite(t, tree, filler, sdk.Op{Kind: sdk.OpCreate, Path: fmt.Sprint("/old", i), Data: make([]byte, 1000), ACL: sdk.OpenACL()})
	}
	want, image, before := saved(t, tree), tree.Capture(), liveBytes()
	for i := range count {
		old, long := fmt.Sprint("/old", i), fmt.Sprintf("/%0*d", size, i)
		for _, op := range []sdk.Op{
			{Kind: sdk.OpCreate, Path: long, Data: make([]byte, size), ACL: []sdk.ACL{{Identity: sdk.Identity{Scheme: schemeSASL, ID: long}}}},
			{Kind: sdk.OpDelete, Path: long, Version: sdk.AnyVersion},
			{Kind: sdk.OpSetData, Path: old, Data: make([]byte, size), Version: sdk.AnyVersion},
			{Kind: sdk.OpDelete, Path: old, Version: sdk.AnyVersion},
		} {
			mustWrite(t, tree, filler, op)
		}
	}
	if kept := liveBytes() - before; kept > count*size/4 {
		t.Errorf("the image keeps %d bytes", kept)
	}
	if counted := ImageBytes(tree); counted < count*1000 || counted > count*2000 {
		t.Errorf("the image counts as %d bytes", counted)
	}
	checkImage(t, image, want, func() {})
}
