package tree

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// Nodes with names, data, ACLs and stamps of many lengths lie across the ends of a hundred chunks.
func TestLoadWithReadsNodesOfEveryShape(t *testing.T) {
	tree, r := New(), rand.New(rand.NewPCG(1, 2))
	var paths []string
	for i := range 30_000 {
		op := sdk.Op{
			Kind: sdk.OpCreate, Path: fmt.Sprint("/", strings.Repeat("n", r.IntN(140)), i),
			ACL: []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Identity{Scheme: "ip", ID: fmt.Sprint("192.0.2.", r.IntN(150))}}},
		}
		if i%10 != 0 {
			op.Data = bytes.Repeat([]byte{byte(i)}, r.IntN(300))
		}
		if _, code, _ := tree.Write(Stamp{r.Int64() >> r.IntN(64), r.Int64() >> r.IntN(64)}, Actor{}, &op, nil); code != sdk.OK {
			t.Fatal(code)
		}
		paths = append(paths, op.Path)
	}
	taken := 0
	loaded, err := LoadWith(bytes.NewReader(saved(t, tree)), func(size int) []byte {
		taken += size
		return make([]byte, size)
	})
	if err != nil || loaded.Hash() != tree.Hash() {
		t.Fatalf("the loaded tree differs; error: %v", err)
	}
	if int64(taken) < tree.DataSize() {
		t.Errorf("the tree took %d bytes from the allocator for %d of paths and data", taken, tree.DataSize())
	}
	taken = 0
	for _, path := range paths {
		if loaded.nodes.find(path) == 0 {
			t.Fatalf("%s is not found", path)
		}
		mustWrite(t, loaded, Actor{}, sdk.Op{Kind: sdk.OpCreate, Path: path + "-new"})
	}
	if taken != 0 {
		t.Errorf("later writes took %d bytes from the allocator", taken)
	}
}

func TestIndexFindsABacklogOfSeveralPieces(t *testing.T) {
	const count = 3 * 256 * backlogPiece
	hash := func(n number) uint32 { return uint32(n) * 2654435761 }
	x := newIndex()
	x.hold(nil)
	for n := number(1); n <= count; n++ {
		x.add(hash(n), n)
	}
	x.settle()
	for n := number(1); n <= count; n += 7 {
		if x.find(hash(n), func(found number) bool { return found == n }) != n {
			t.Fatalf("entry %d is not found", n)
		}
	}
}

func TestPlainNamesAreValid(t *testing.T) {
	for i := range 1 << 16 {
		both := string([]byte{byte(i), byte(i >> 8)})
		for _, name := range []string{both, both[:1]} {
			if plainName(name) && (strings.Contains(name, "/") || sdk.ValidatePath("/"+name) != nil) {
				t.Fatalf("%q counts as plain", name)
			}
		}
	}
}

// The garbage collector would not see a pointer in the memory of an Allocator.
func TestAllocatedTypesHaveNoPointers(t *testing.T) {
	var check func(reflect.Type)
	check = func(of reflect.Type) {
		switch kind := of.Kind(); {
		case kind == reflect.Array:
			check(of.Elem())
		case kind == reflect.Struct:
			for i := range of.NumField() {
				check(of.Field(i).Type)
			}
		case kind > reflect.Uint64:
			t.Errorf("a node or a segment has a field of the type %v", of)
		}
	}
	check(reflect.TypeFor[node]())
	check(reflect.TypeFor[segment]())
}
