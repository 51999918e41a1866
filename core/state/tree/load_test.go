package tree

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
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
