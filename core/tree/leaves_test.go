package tree

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// Ordinary leaves stand between nodes that differ from them in one property.
func TestLoadTellsOrdinaryLeavesFromOtherNodes(t *testing.T) {
	tree, r := New(), rand.New(rand.NewPCG(3, 4))
	write := func(op sdk.Op) {
		op.ACL, op.Version = sdk.OpenACL(), sdk.AnyVersion
		at := Stamp{r.Int64() >> r.IntN(64), r.Int64() >> r.IntN(64)}
		if _, code, _ := tree.Write(at, Actor{Session: 7}, &op, nil); code != sdk.OK {
			t.Fatal(op.Path, code)
		}
	}
	write(sdk.Op{Kind: sdk.OpCreate, Path: "/p"})
	for i := range 5000 {
		op := sdk.Op{Kind: sdk.OpCreate, Path: fmt.Sprint("/p/", i), Data: [][]byte{nil, {}, []byte("data")}[i%3]}
		switch i % 8 {
		case 0:
			op.Mode = sdk.ModeEphemeral
		case 1:
			op.Kind = sdk.OpCreateContainer
		}
		write(op)
		switch i % 8 {
		case 2:
			write(sdk.Op{Kind: sdk.OpSetData, Path: op.Path, Data: []byte("new")})
		case 3:
			write(sdk.Op{Kind: sdk.OpSetACL, Path: op.Path})
		case 4:
			write(sdk.Op{Kind: sdk.OpCreate, Path: op.Path + "/gone"})
			write(sdk.Op{Kind: sdk.OpDelete, Path: op.Path + "/gone"})
		}
	}
	loaded, err := Load(bytes.NewReader(saved(t, tree)))
	if err != nil || loaded.Hash() != tree.Hash() || loaded.DataSize() != tree.DataSize() {
		t.Fatalf("the loaded tree differs; error: %v", err)
	}
}

func TestLoadRefusesABadLeafAmongGoodOnes(t *testing.T) {
	tree := New()
	for i := range 100 {
		mustWrite(t, tree, Actor{}, sdk.Op{Kind: sdk.OpCreate, Path: fmt.Sprintf("/n%02d-", i)})
	}
	var good bytes.Buffer
	still(tree).encode(&good, unlocked{})
	const original = "n50-\x00\x00\x01" // no children, no data, the first ACL
	for _, bad := range []string{"n49-", "n10-", "n60-", "n50/", "n50-\x00\x00\x09"} {
		payload := bytes.Replace(good.Bytes(), []byte(original[:len(bad)]), []byte(bad), 1)
		if _, err := Load(bytes.NewReader(framed(payload))); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

// Prefetch gets the paths of writes before they are checked.
func TestPrefetchTakesAnyPathAndChangesNothing(t *testing.T) {
	tree := New()
	tree.nodes.count = largeTree
	before := tree.Hash()
	tree.Prefetch([]string{"", "/", "a", "a/b", "//", "/missing/child", "/\x00", quotaPath})
	if tree.Hash() != before || tree.nodes.index.loaded == 0 {
		t.Error("Prefetch has changed the tree, or has read nothing")
	}
}
