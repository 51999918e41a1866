package history

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// On a member that restarts again and again, the records are those of a member that never does. No record outlasts its
// policy, or both its node and its entries.
func TestRecordsOfImportsAreDeterministic(t *testing.T) {
	random := rand.New(rand.NewPCG(7, 8))
	straight, travelled := prepared(t, "/a", `{"keep":2}`), prepared(t, "/a", `{"keep":2}`)
	for _, r := range []*replica{straight, travelled} {
		r.keeper = Keeper{CountsNames: true, KeepsImports: true, Frugal: true, Owners: byLetter{quota: 3000}}
		r.keeper.Load(r.tree)
	}
	withoutEntries := 0
	for zxid := int64(100); zxid < 4000; zxid++ {
		at, op := tree.Stamp{Zxid: zxid, Time: 10 * zxid}, randomOp(random)
		records, imported := random.IntN(5) == 0, places[random.IntN(len(places))]
		for _, r := range []*replica{straight, travelled} {
			if records {
				RecordImport(&r.keeper, r.tree, at, imported, []byte("record"))
			} else {
				r.apply(at, server, &op)
			}
		}
		if zxid%40 == 0 {
			travelled.reload(t)
			travelled.keeper.Frugal = true
		}
		if err := equal(straight.tree, &straight.keeper); err != nil || straight.tree.Hash() != travelled.tree.Hash() {
			t.Fatalf("transaction %d: the members differ: %v", zxid, err)
		}
		for _, name := range straight.tree.Children(EntriesRoot) {
			path, _ := Path(name)
			stat, _ := straight.tree.Stat(EntriesPath(path))
			_, exists := straight.tree.Stat(path)
			if stat.NumChildren == 0 {
				withoutEntries++
			}
			if stat.NumChildren == 0 && (!exists || stat.DataLength == 0) || stat.DataLength > 0 && !straight.keeper.keepsBelow(path) {
				t.Fatalf("transaction %d: the history of %s is left over: %+v", zxid, path, stat)
			}
		}
	}
	if withoutEntries == 0 {
		t.Error("no record has outlasted its entries")
	}
}

func TestANewRecordReplacesTheOldestOfItsOwner(t *testing.T) {
	r, zxid := prepared(t, "/", `{"keep":1,"entries":1}`), int64(100)
	r.keeper.KeepsImports, r.keeper.Owners = true, byLetter{}
	r.keeper.Load(r.tree)
	record := func(path string) {
		zxid += 2
		r.apply(tree.Stamp{Zxid: zxid}, server, &sdk.Op{Kind: sdk.OpPut, Path: path})
		RecordImport(&r.keeper, r.tree, tree.Stamp{Zxid: zxid + 1}, path, []byte("record"))
	}
	record("/b")
	for i := range maxImports {
		record(fmt.Sprint("/a/", i))
	}
	record("/a/0")
	record("/a/new")
	for path, want := range map[string]bool{"/b": true, "/a/0": true, "/a/1": false, "/a/2": true, "/a/new": true} {
		if _, has := r.tree.Stat(EntriesPath(path)); has != want {
			t.Errorf("%s has a record: %t", path, has)
		}
	}
}
