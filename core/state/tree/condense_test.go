package tree_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

const purgedRoot sdk.KeyRoot = "/r"

// purge fills a tree at random, deletes much of it in every way, and writes down all that a caller can see.
type purge struct {
	*tree.Tree
	t         *testing.T
	random    *rand.Rand
	zxid      int64
	lines     []string
	condensed int

	attributes []string // of all effects; the checksum leaves them out
}

func (p *purge) note(values ...any) { p.lines = append(p.lines, fmt.Sprint(values...)) }

func (p *purge) write(op sdk.Op) []tree.Effect {
	p.zxid++
	result, code, effects := p.Write(tree.Stamp{Zxid: p.zxid, Time: p.zxid}, tree.Actor{Session: 9}, &op, nil)
	keys, _ := json.Marshal(result.Keys)
	p.note(int(code), result.Path, string(keys))
	return effects
}

func (p *purge) key() string {
	key := []string{"/a", "/a", "/a-", "b", "/%"}[p.random.IntN(5)]
	for range 1 + p.random.IntN(3) {
		key += []string{"/0", "/1", "/2", "/3", "/", "-4", "/."}[p.random.IntN(7)]
	}
	return key
}

func (p *purge) fill() {
	p.write(sdk.Op{Kind: sdk.OpPut, Path: string(purgedRoot)})
	p.write(sdk.Op{Kind: sdk.OpCountRevisions, Path: string(purgedRoot)})
	p.write(sdk.Op{Kind: sdk.OpGrantLease, Lease: 7, TTL: 5000})
	for i := range 400 {
		op := sdk.Op{Kind: sdk.OpPut, Path: purgedRoot.Path(p.key()), Data: fmt.Append(nil, i), Lease: 7, Parents: sdk.ModeContainer}
		switch p.random.IntN(8) {
		case 0:
			op.Lease = 0
		case 1:
			op.Path = "/plain" + op.Path
		case 2, 3, 4:
			parent, _ := sdk.SplitPath(op.Path)
			op = sdk.Op{Kind: sdk.OpCreate, Path: parent + []string{"/e", "/%x"}[i%2], Data: op.Data, Mode: sdk.ModeEphemeralSequential, ACL: sdk.OpenACL()}
		}
		p.write(op)
	}
}

func (p *purge) steps() (steps []sdk.KeyStep) {
	span := func() sdk.KeySpan {
		return []sdk.KeySpan{sdk.KeyPrefix("/"), sdk.KeyPrefix("/a/"), {Start: p.key()}, {Start: p.key(), End: "c"}}[p.random.IntN(4)]
	}
	for range 3 {
		query := sdk.KeyQuery{Limit: p.random.Int64N(3), SortBy: []sdk.KeyField{sdk.KeyName, sdk.KeyWrites}[p.random.IntN(2)], Descending: p.random.IntN(2) == 0}
		put := sdk.KeyStep{Kind: sdk.KeyPut, Span: sdk.KeySpan{Start: fmt.Sprint("c", len(steps))}}
		if len(steps) == 6 {
			put.Span.Start = p.key()
		}
		steps = append(steps, sdk.KeyStep{Kind: sdk.KeyDelete, Span: span(), Previous: query.Descending}, put, sdk.KeyStep{Span: span(), Query: query})
	}
	return steps
}

const waysToPurge = 9

func (p *purge) delete(way int) []tree.Effect {
	subtree, keys := sdk.Op{Kind: sdk.OpDeleteTree, Path: "/r/a"}, sdk.Op{Kind: sdk.OpKeys, Path: string(purgedRoot), Keys: &sdk.KeyTxn{Then: p.steps()}}
	switch way {
	case 0:
		p.zxid++
		return p.EndSession(tree.Stamp{Zxid: p.zxid}, 9, nil)
	case 1:
		return p.write(sdk.Op{Kind: sdk.OpRevokeLease, Lease: 7})
	case 2: // fails
		return p.write(sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{subtree, subtree}})
	case 3:
		return p.write(sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{subtree, {Kind: sdk.OpDeleteTree, Path: "/plain"}, {Kind: sdk.OpPut, Path: "/r/a/0", Data: []byte{1}}}})
	case 4:
		return p.write(sdk.Op{Kind: sdk.OpDeleteTree, Path: string(purgedRoot)})
	case 5: // fails
		p.write(sdk.Op{Kind: sdk.OpCreate, Path: "/r/z", Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()})
		keys.Keys.Then = []sdk.KeyStep{{Kind: sdk.KeyDelete, Span: sdk.KeyPrefix("")}, {Kind: sdk.KeyPut, Span: sdk.KeySpan{Start: "/z/child"}}}
	}
	return p.write(keys)
}

func (p *purge) run() {
	for _, name := range []string{"limits", "stats"} {
		p.write(sdk.Op{Kind: sdk.OpPut, Path: "/zookeeper/quota/r/a/zookeeper_" + name, Data: []byte("count=100000,bytes=-1")})
	}
	for _, way := range p.random.Perm(waysToPurge) {
		p.fill()
		var before, captured bytes.Buffer
		var image *tree.Image
		if p.random.IntN(2) == 0 {
			_, image = p.Save(&before), p.Capture()
		}
		effects := p.delete(way)
		p.write(sdk.Op{Kind: sdk.OpPut, Path: fmt.Sprint("/history/", way)}) // it must not reuse a deleted node
		p.noteEffects(effects)
		tree.Release(p.Tree)
		if image != nil {
			if err := image.Save(&captured, new(sync.Mutex)); err != nil || !bytes.Equal(before.Bytes(), captured.Bytes()) {
				p.t.Fatalf("delete %d has changed an image: %v", way, err)
			}
			image.Release()
		}
		p.Reclaim(1 << 20)
		p.note(p.Hash(), p.Footprint())
	}
}

func (p *purge) noteEffects(effects []tree.Effect) {
	for e := range tree.All(effects) {
		p.note(e.Kind, e.Path, e.Data, e.Change.Version, e.Owner, e.Counted, len(e.ACL), len(e.ParentACL), e.Before)
		p.attributes = append(p.attributes, fmt.Sprint(e.Attributes))
	}
	if tree.KeyEffects(effects, purgedRoot) != nil {
		p.condensed++
	}
	for _, e := range keyEvents(effects) {
		if e.Previous != nil {
			e.Previous.Data = nil // the checksum of release 0.4.0 lacks it
		}
		p.note(e.Key, e.Previous)
	}
}

// keyEvents returns the events that etcd's watchers get.
func keyEvents(effects []tree.Effect) (events []sdk.KeyEvent) {
	change := func(e *tree.Effect) sdk.Change {
		c := e.Change
		c.Previous = &sdk.Previous{Data: e.Before.Data}
		return c
	}
	if each := tree.KeyEffects(effects, purgedRoot); each != nil {
		for e := range each {
			_, one := purgedRoot.Events(&sdk.Transaction{Changes: []sdk.Change{change(e)}})
			events = append(events, one...)
		}
		return events
	}
	var whole sdk.Transaction
	for e := range tree.All(effects) {
		whole.Changes = append(whole.Changes, change(e))
	}
	_, events = purgedRoot.Events(&whole)
	return events
}

// wantSame compares the notes with those of a plain tree, and expects a least number of condensed transactions.
func (p *purge) wantSame(plain *purge, condensed int) {
	p.t.Helper()
	for i := range min(len(plain.lines), len(p.lines)) {
		if plain.lines[i] != p.lines[i] {
			p.t.Fatalf("line %d:\n got %s\nwant %s", i, p.lines[i], plain.lines[i])
		}
	}
	if !slices.Equal(plain.attributes, p.attributes) {
		p.t.Error("the deleted nodes have other attributes")
	}
	if len(plain.lines) != len(p.lines) || p.condensed < condensed {
		p.t.Errorf("the tree has %d of %d lines, and %d condensed transactions", len(p.lines), len(plain.lines), p.condensed)
	}
}

// Condensed deletes have the results, effects, events and images of plain ones, and both have those of release 0.4.0.
func TestCondensedDeletes(t *testing.T) {
	sum, seeds, want := sha256.New(), uint64(4), "9f00eb0ff2c7f287"
	if testing.Short() { // one goroutine has no race
		seeds, want = 1, "22e2ea23287d019f"
	}
	for seed := range seeds {
		plain := purge{Tree: tree.New(), t: t, random: rand.New(rand.NewPCG(seed, 0))}
		small := purge{Tree: tree.New(), t: t, random: rand.New(rand.NewPCG(seed, 0))}
		tree.Condense(small.Tree)
		plain.run()
		small.run()
		small.wantSame(&plain, 3)
		fmt.Fprint(sum, plain.lines)
	}
	if got := fmt.Sprintf("%.8x", sum.Sum(nil)); got != want {
		t.Errorf("the results have the checksum %s, and in release 0.4.0 %s", got, want)
	}
}

// A multi writes keys before, between and after two deletes of their subtree. Its deletes are condensed all the same.
func TestCondensedDeletesAmongWrites(t *testing.T) {
	put := func(path, data string, lease int64) sdk.Op {
		return sdk.Op{Kind: sdk.OpPut, Path: path, Data: append([]byte(nil), data...), Lease: lease, Parents: sdk.ModeContainer}
	}
	drop := func(path string) sdk.Op { return sdk.Op{Kind: sdk.OpDeleteTree, Path: path} }
	next := sdk.Op{Kind: sdk.OpPut, Path: "/r/a/queue/", Data: []byte("next"), Mode: sdk.ModePersistentSequential}
	ops := []sdk.Op{
		put("/r/a/0/k", "before", 7), put("/r/a/brief", "before", 7), put("/r/other", "first", 0), drop("/r/a"),
		put("/r/a/1/k", "between", 7), put("/r/a/2/k", "between", 0), drop("/r/a"),
		put("/r/a/1/k", "after", 0), put("/r/other", "second", 7), next,
		// The tree prunes these two new parents, in the order in which their old children were deleted.
		put("/r/a/3/k", "", 0), put("/r/a/3", "", 0), drop("/r/a/3/k"), put("/r/a/4/k", "", 0), put("/r/a/4", "", 0), drop("/r/a/4/k"),
	}
	plain, small := &purge{Tree: tree.New(), t: t}, &purge{Tree: tree.New(), t: t}
	tree.Condense(small.Tree)
	for _, p := range []*purge{plain, small} {
		p.write(put("/r", "", 0))
		p.write(sdk.Op{Kind: sdk.OpCountRevisions, Path: "/r"})
		p.write(sdk.Op{Kind: sdk.OpGrantLease, Lease: 7, TTL: 5000})
		p.write(next)
		for i := range 70 {
			p.write(put(fmt.Sprint("/r/a/z", i), "old", 0))
			p.write(put(fmt.Sprintf("/r/a/%d/k", i%6), "old", 7))
		}
		for _, last := range []sdk.Op{drop("/missing"), put("/done", "", 0)} {
			effects := p.write(sdk.Op{Kind: sdk.OpMulti, Ops: append(ops, last)})
			p.noteEffects(effects)
			for _, e := range keyEvents(effects) {
				p.note(e.Previous)
			}
			tree.Release(p.Tree)
			p.Reclaim(1 << 20)
			p.note(p.Hash(), p.Footprint())
		}
	}
	small.wantSame(plain, 1)
}
