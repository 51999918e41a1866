package tree

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/grove-coordination/grove/core/keys"
	"github.com/grove-coordination/grove/sdk"
)

const keysRoot sdk.KeyRoot = "/etcd"

// keyTree is a tree with a counted subtree and the leases 1 and 2.
type keyTree struct {
	*Tree
	zxid int64
}

func newKeyTree(t testing.TB) *keyTree {
	k := &keyTree{Tree: New()}
	CountEverything(k.Tree)
	k.must(t, sdk.Op{Kind: sdk.OpPut, Path: string(keysRoot)}, sdk.Op{Kind: sdk.OpCountRevisions, Path: string(keysRoot)},
		sdk.Op{Kind: sdk.OpGrantLease, Lease: 1, TTL: 5000}, sdk.Op{Kind: sdk.OpGrantLease, Lease: 2, TTL: 5000})
	return k
}

func (k *keyTree) do(who Actor, op sdk.Op) (sdk.Result, sdk.Code, []Effect) {
	k.zxid++
	who.Session = 1
	return k.Write(Stamp{Zxid: k.zxid}, who, &op, nil)
}

func (k *keyTree) must(t testing.TB, ops ...sdk.Op) (result sdk.Result) {
	t.Helper()
	for _, op := range ops {
		var code sdk.Code
		if result, code, _ = k.do(Actor{}, op); code != sdk.OK {
			t.Fatalf("%v %s: %v", op.Kind, op.Path, code)
		}
	}
	return result
}

func keysOp(steps ...sdk.KeyStep) sdk.Op {
	return sdk.Op{Kind: sdk.OpKeys, Path: string(keysRoot), Keys: &sdk.KeyTxn{Then: steps}}
}

func keyPut(key, data string) sdk.KeyStep {
	return sdk.KeyStep{Kind: sdk.KeyPut, Span: sdk.KeySpan{Start: key}, Data: []byte(data)}
}

func keyDelete(span sdk.KeySpan) sdk.KeyStep { return sdk.KeyStep{Kind: sdk.KeyDelete, Span: span} }

func listKeys(view keys.View) (all []sdk.Key) {
	view.Ascend(sdk.KeyPrefix(""), func(key sdk.Key) bool { all = append(all, key); return true })
	return all
}

// keyModel runs transactions on a plain map.
type keyModel struct {
	keys     map[string]sdk.Key
	revision int64
}

func (m *keyModel) in(span sdk.KeySpan) (found []sdk.Key) {
	for name, key := range m.keys {
		if span.Has(name) {
			found = append(found, key)
		}
	}
	slices.SortFunc(found, func(a, b sdk.Key) int { return strings.Compare(a.Key, b.Key) })
	return found
}

func order(field sdk.KeyField, a, b sdk.Key) int {
	return [...]int{
		strings.Compare(a.Key, b.Key), cmp.Compare(a.Writes, b.Writes), cmp.Compare(a.Created, b.Created),
		cmp.Compare(a.Modified, b.Modified), bytes.Compare(a.Data, b.Data), cmp.Compare(a.Lease, b.Lease),
	}[field]
}

func (m *keyModel) holds(c sdk.KeyComparison) bool {
	found := m.in(c.Span)
	if len(found) == 0 {
		if found = []sdk.Key{{}}; c.Field == sdk.KeyData {
			return false
		}
	}
	n := c.Number
	other := sdk.Key{Data: c.Data, Value: sdk.Value{Revisions: sdk.Revisions{Created: n, Modified: n, Writes: n}, Lease: n}}
	return !slices.ContainsFunc(found, func(key sdk.Key) bool {
		o := order(c.Field, key, other)
		return ![...]bool{o == 0, o > 0, o < 0, o != 0}[c.Relation]
	})
}

// run changes m, and compares with before. written has the keys that the transaction has written.
func (m *keyModel) run(before *keyModel, txn *sdk.KeyTxn, written map[string]bool) (*sdk.KeyResult, sdk.Code) {
	result := &sdk.KeyResult{Held: !slices.ContainsFunc(txn.If, func(c sdk.KeyComparison) bool { return !before.holds(c) }), Steps: []sdk.KeyStepResult{}}
	for _, step := range map[bool][]sdk.KeyStep{true: txn.Then, false: txn.Else}[result.Held] {
		var done sdk.KeyStepResult
		var code sdk.Code
		switch found := m.in(step.Span); step.Kind {
		case sdk.KeyGet:
			done, code = modelGet(found, step.Query, before.revision)
		case sdk.KeyPut:
			key := m.keys[step.Span.Start]
			switch {
			case written[step.Span.Start]:
				return nil, sdk.CodeBadArguments
			case step.Lease > 2 && !step.KeepLease:
				return nil, sdk.CodeNoLease
			case len(found) == 0 && (step.KeepData || step.KeepLease):
				return nil, sdk.CodeNoKey
			}
			if !step.KeepData {
				key.Data = append([]byte{}, step.Data...)
			}
			if !step.KeepLease {
				key.Lease = step.Lease
			}
			m.revision = before.revision + 1
			key.Key, key.Created, key.Modified, key.Writes = step.Span.Start, cmp.Or(key.Created, m.revision), m.revision, key.Writes+1
			if m.keys[key.Key], written[key.Key] = key, true; step.Previous {
				done.Keys = found
			}
		case sdk.KeyDelete:
			for _, key := range found {
				if written[key.Key] {
					return nil, sdk.CodeBadArguments
				}
				delete(m.keys, key.Key)
				m.revision, written[key.Key] = before.revision+1, true
			}
			if done.Count = int64(len(found)); step.Previous {
				done.Keys = found
			}
		case sdk.KeyNested:
			done.Txn, code = m.run(before, step.Txn, written)
		}
		if done.Revision = m.revision; code != sdk.OK {
			return nil, code
		}
		result.Steps = append(result.Steps, done)
	}
	return result, sdk.OK
}

func modelGet(found []sdk.Key, q sdk.KeyQuery, revision int64) (done sdk.KeyStepResult, _ sdk.Code) {
	if q.Revision > revision {
		return done, sdk.CodeFuture
	} else if q.Revision > 0 {
		return done, sdk.OK
	}
	done.Count = int64(len(found))
	found = slices.DeleteFunc(found, func(k sdk.Key) bool {
		return q.CountOnly || k.Modified < q.MinModified || q.MaxCreated > 0 && k.Created > q.MaxCreated
	})
	slices.SortStableFunc(found, func(a, b sdk.Key) int {
		if q.Descending {
			a, b = b, a
		}
		return order(q.SortBy, a, b)
	})
	for _, key := range found {
		if done.More = q.Limit > 0 && int64(len(done.Keys)) == q.Limit; done.More {
			break
		}
		if q.NoData {
			key.Data = nil
		}
		done.Keys = append(done.Keys, key)
	}
	return done, sdk.OK
}

// keyDice makes random transactions on keys that are parents of each other, and that need escapes.
type keyDice struct {
	*rand.Rand
	revision int64
}

func (d keyDice) one(in int) bool { return d.IntN(in) == 0 }

func (d keyDice) key() (key string) {
	parts := []string{"/", "/", "/", "a", "b", "-", "0", ".", "%", "%-", "\x00", "\xff", "é"}
	for range 1 + d.IntN(4) {
		key += parts[d.IntN(len(parts))]
	}
	return key
}

func (d keyDice) span() sdk.KeySpan {
	key := d.key()
	return [...]sdk.KeySpan{{Start: key}, {Start: key}, sdk.KeyPrefix(key), {Start: key, End: d.key()}}[d.IntN(4)]
}

func (d keyDice) sometimes(most int64) int64 {
	if !d.one(4) {
		return 0
	}
	return 1 + d.Int64N(most)
}

func (d keyDice) txn(depth int) *sdk.KeyTxn {
	txn := new(sdk.KeyTxn)
	for range d.IntN(3) {
		txn.If = append(txn.If, sdk.KeyComparison{
			Span: d.span(), Field: sdk.KeyField(1 + d.IntN(5)), Relation: sdk.KeyRelation(d.IntN(4)),
			Number: d.sometimes(d.revision) + d.sometimes(2), Data: []byte("xy")[:d.IntN(3)],
		})
	}
	for _, branch := range []*[]sdk.KeyStep{&txn.Then, &txn.Else} {
		for range d.IntN(5) {
			step := sdk.KeyStep{Span: d.span(), Previous: d.one(2)}
			switch n := d.IntN(20); {
			case n < 12:
				step = keyPut(d.key(), "xy"[:d.IntN(3)])
				step.Previous, step.Lease, step.KeepData, step.KeepLease = d.one(2), d.sometimes(3), d.one(20), d.one(20)
			case n < 13 || n < 15 && step.Span.Single():
				step.Kind = sdk.KeyDelete
			case n < 16 && depth > 0:
				step.Kind, step.Txn = sdk.KeyNested, d.txn(depth-1)
			default:
				step.Query = sdk.KeyQuery{
					Revision: d.sometimes(d.revision*2) * d.sometimes(1), Limit: d.sometimes(4), SortBy: sdk.KeyField(d.sometimes(4)),
					Descending: d.one(3), NoData: d.one(5), CountOnly: d.one(8), MinModified: d.sometimes(d.revision), MaxCreated: d.sometimes(d.revision),
				}
			}
			*branch = append(*branch, step)
		}
	}
	return txn
}

// A second tree builds no results, and is loaded from a snapshot now and then. It must stay equal to the first.
func TestTransactionsOnKeysAgreeWithAMap(t *testing.T) {
	skipIfShort(t)
	for seed := range uint64(4) {
		k, follower, model := newKeyTree(t), newKeyTree(t), &keyModel{keys: map[string]sdk.Key{}, revision: 1}
		dice := keyDice{Rand: rand.New(rand.NewPCG(seed, 0))}
		for step := range 1500 {
			dice.revision = model.revision
			op := sdk.Op{Kind: sdk.OpKeys, Path: string(keysRoot), Keys: dice.txn(2)}
			after := &keyModel{maps.Clone(model.keys), model.revision}
			want, wantCode := after.run(model, op.Keys, map[string]bool{})
			got, code, effects := k.do(Actor{}, op)
			if wantCode == sdk.OK {
				model, want.Revision, want.Zxid = after, after.revision, k.zxid
			}
			if code != wantCode || !reflect.DeepEqual(got.Keys, want) {
				t.Fatalf("seed %d, step %d: %+v\ngives %v %+v\nwant  %v %+v", seed, step, op.Keys, code, got.Keys, wantCode, want)
			}
			result, otherCode, others := follower.do(Actor{Absent: true}, op)
			if result.Keys != nil || otherCode != code || !reflect.DeepEqual(others, effects) {
				t.Fatalf("seed %d, step %d: the follower has %v %+v, and the effects %+v", seed, step, otherCode, result.Keys, others)
			}
			if step%100 == 99 {
				follower.reload(t)
				model.check(t, k)
				model.check(t, follower)
			}
		}
		if k.Hash() != follower.Hash() {
			t.Errorf("seed %d: the trees differ", seed)
		}
	}
}

func (k *keyTree) reload(t *testing.T) {
	var saved bytes.Buffer
	err := k.Save(&saved)
	if err == nil {
		k.Tree, err = Load(&saved)
	}
	if err != nil {
		t.Fatal(err)
	}
	CountEverything(k.Tree)
}

func (m *keyModel) check(t *testing.T, k *keyTree) {
	t.Helper()
	view, want, size := Keys(k.Tree, keysRoot), m.in(sdk.KeyPrefix("")), 0
	for _, key := range want {
		size += len(key.Key) + len(key.Data)
	}
	if got := listKeys(view); !reflect.DeepEqual(got, want) {
		t.Fatalf("the tree has %d keys, and the model %d, or they differ", len(got), len(want))
	}
	if s := view.Status(); s.Revision != m.revision || s.Keys != int64(len(want)) || s.Bytes != int64(size) {
		t.Fatalf("the status is %+v, want the revision %d, %d keys and %d bytes", s, m.revision, len(want), size)
	}
}

// The keys fill many pages, which split and join. An image keeps those of its moment.
func TestTheIndexOfKeysGrowsAndShrinks(t *testing.T) {
	k, model, random := newKeyTree(t), &keyModel{keys: map[string]sdk.Key{}, revision: 1}, rand.New(rand.NewPCG(1, 1))
	name := func() string {
		return fmt.Sprintf("/%d%c%03d", random.IntN(20), "/-"[random.IntN(2)], random.IntN(1000))
	}
	write := func(steps ...sdk.KeyStep) {
		op := keysOp(steps...)
		model.run(&keyModel{revision: model.revision}, op.Keys, map[string]bool{})
		k.must(t, op)
	}
	for round := range 12 {
		image, before := Keys(k.Tree, keysRoot).Capture(new(sync.Mutex)), model.in(sdk.KeyPrefix(""))
		model.revision++
		var puts []sdk.KeyStep
		for range 1500 {
			if key := name(); model.keys[key].Modified != model.revision {
				old := model.keys[key]
				revisions := sdk.Revisions{Created: cmp.Or(old.Created, model.revision), Modified: model.revision, Writes: old.Writes + 1}
				model.keys[key], puts = sdk.Key{Key: key, Data: []byte{byte(round)}, Value: sdk.Value{Revisions: revisions}}, append(puts, keyPut(key, string(rune(round))))
			}
		}
		if k.must(t, keysOp(puts...)); round%3 == 2 {
			write(keyDelete(sdk.KeySpan{Start: name(), End: name()}), keyDelete(sdk.KeyPrefix(name()[:2])))
		}
		model.check(t, k)
		for range 10 {
			if span := (sdk.KeySpan{Start: name(), End: name()}); !span.Empty() {
				if got, want := Keys(k.Tree, keysRoot).Count(span), len(model.in(span)); got != int64(want) {
					t.Fatalf("%q has %d keys, want %d", span, got, want)
				}
			}
		}
		if got := listKeys(image); !reflect.DeepEqual(got, before) {
			t.Fatalf("round %d: the image has %d keys, want %d, or they differ", round, len(got), len(before))
		}
		for _, want := range before[:min(len(before), 20)] {
			if got, _ := image.Get(want.Key); !reflect.DeepEqual(got, want) {
				t.Fatalf("the image has %+v, want %+v", got, want)
			}
		}
		image.Release()
	}
	write(keyDelete(sdk.KeyPrefix("")))
	if model.check(t, k); len(Keys(k.Tree, keysRoot).index.pages) > 0 {
		t.Error("the empty index has pages")
	}
}

func TestOtherWritesKeepTheIndexOfKeys(t *testing.T) {
	k := &keyTree{Tree: New()}
	put := func(path string, lease int64) sdk.Op {
		return sdk.Op{Kind: sdk.OpPut, Path: path, Data: []byte("v"), Lease: lease}
	}
	expect := func(want ...string) {
		t.Helper()
		var got []string
		for _, key := range listKeys(Keys(k.Tree, keysRoot)) {
			got = append(got, key.Key)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("the keys are %q, want %q", got, want)
		}
	}
	k.must(t, put("/etcd", 0), put("/etcd/a/b", 0), put("/etcd/a-b", 0), put("/etcd/no key%", 0), put("/etcd/%-", 0),
		sdk.Op{Kind: sdk.OpCountRevisions, Path: "/etcd"})
	expect("/a-b", "/a/b")
	k.must(t, sdk.Op{Kind: sdk.OpGrantLease, Lease: 1, TTL: 5000}, put("/etcd/a", 1), put("/etcd/%-/c", 1),
		sdk.Op{Kind: sdk.OpCreate, Path: "/etcd/e", Data: []byte{}, ACL: sdk.OpenACL(), Mode: sdk.ModeEphemeral})
	expect("/a", "/a-b", "/a/b", "/e", "c")
	k.must(t, sdk.Op{Kind: sdk.OpRevokeLease, Lease: 1})
	k.EndSession(Stamp{Zxid: 100}, 1, nil)
	expect("/a-b", "/a/b")
	remove := sdk.Op{Kind: sdk.OpDeleteTree, Path: "/etcd/a"}
	k.must(t, sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{remove, put("/etcd/z", 0), {Kind: sdk.OpCheck, Path: "/missing"}}})
	expect("/a-b", "/a/b")
	k.must(t, sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{remove, put("/etcd/a/b", 0), put("/etcd/a/a", 0)}})
	expect("/a-b", "/a/a", "/a/b")
	if k.must(t, sdk.Op{Kind: sdk.OpDeleteTree, Path: "/etcd"}); Keys(k.Tree, keysRoot) != nil {
		t.Error("the deleted root has keys")
	}
}

func TestATransactionOnKeysMakesOrdinaryNodes(t *testing.T) {
	k := newKeyTree(t)
	for _, c := range []struct {
		op   sdk.Op
		want string
	}{
		{keysOp(keyPut("/a/b", "1"), keyPut("/a", "2")), "created /etcd/a, created /etcd/a/b, changed /etcd/a"},
		{keysOp(keyDelete(sdk.KeySpan{Start: "/a"})), "changed /etcd/a"},
		{keysOp(keyDelete(sdk.KeySpan{Start: "/a"})), ""},
		{keysOp(keyPut("/c", "3"), keyDelete(sdk.KeyPrefix("/a"))), "created /etcd/c, deleted /etcd/a/b, deleted /etcd/a"},
		{keysOp(keyDelete(sdk.KeySpan{Start: "/c"}), keyPut("/c/d", "4")), "changed /etcd/c, created /etcd/c/d"},
	} {
		var got []string
		_, _, effects := k.do(Actor{}, c.op)
		for _, e := range effects {
			got = append(got, e.Kind.String()+" "+e.Path)
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%+v has the effects %q, want %q", c.op.Keys, got, c.want)
		}
	}
	if revision := Keys(k.Tree, keysRoot).Revision(); revision != 5 {
		t.Errorf("four transactions with writes have led to the revision %d", revision)
	}
}

// onlyBelow gives rights below one path, and none above it.
type onlyBelow struct {
	noRoles
	path string
}

func (r onlyBelow) Rights(_ []sdk.Identity, path string) (most, least sdk.Perm) {
	if sdk.Below(path, r.path) {
		return sdk.PermAll &^ sdk.PermRead, 0
	}
	return 0, 0
}

func TestRolesDecideAboutKeysAndACLsAlsoAboutTheirParents(t *testing.T) {
	k := newKeyTree(t)
	k.must(t, keysOp(keyPut("/other", "v")), sdk.Op{Kind: sdk.OpPut, Path: "/etcd/closed", ACL: []sdk.ACL{readable}})
	for _, c := range []struct {
		rights  string
		step    sdk.KeyStep
		refused string
	}{
		{"/etcd/a/b/c", keyPut("/a/b/c/d", "v"), ""},
		{"/etcd/x/y/z", keyPut("/x/y", "v"), "/etcd/x/y"},
		{"/etcd/closed/b/c", keyPut("/closed/b/c", "v"), "/etcd/closed/b/c"},
		{"/etcd/a", keyDelete(sdk.KeyPrefix("/")), "/etcd/other"},
		{"/etcd/a", keyDelete(sdk.KeyPrefix("/a/")), ""},
	} {
		SetRoles(k.Tree, onlyBelow{path: c.rights})
		nodes := k.Len()
		result, code, _ := k.do(Actor{}, keysOp(c.step))
		if result.Path != c.refused || (code == sdk.CodeNoAuth) != (c.refused != "") || (k.Len() == nodes) != (c.refused != "") {
			t.Errorf("%+v with rights at %s: %v at %q, and %d new nodes", c.step, c.rights, code, result.Path, k.Len()-nodes)
		}
	}
}

func TestKeysHaveNoLimitsOfOtherWrites(t *testing.T) {
	skipIfShort(t)
	k := newKeyTree(t)
	deep := keyPut(strings.Repeat("/abc", 2*sdk.MaxPutParents), "v")
	deep.Lease = 1
	puts := []sdk.KeyStep{deep}
	for i := range sdk.MaxTransactionNodes + 1 {
		puts = append(puts, keyPut(fmt.Sprint("/jobs/", i), ""))
	}
	k.must(t, keysOp(puts...))
	all := sdk.KeyStep{Span: sdk.KeyPrefix("")}
	if _, code, _ := k.do(Actor{Absent: true}, keysOp(slices.Repeat([]sdk.KeyStep{all}, 20)...)); code != sdk.CodeTooLarge {
		t.Errorf("20 gets of all keys: %v", code)
	}
	if r := k.must(t, keysOp(keyDelete(all.Span))).Keys; r.Steps[0].Count != int64(len(puts)) || r.Revision != 3 {
		t.Errorf("the delete of %d keys gives %+v", len(puts), r)
	}
}

func TestAFullQuotaAcceptsDeletesOfKeysAndACompaction(t *testing.T) {
	k := newKeyTree(t)
	k.must(t, keysOp(keyPut("/a", "123"), keyPut("/a/b", "456")),
		sdk.Op{Kind: sdk.OpPut, Path: "/zookeeper/quota/etcd/zookeeper_limits", Data: []byte("byteHardLimit=1")})
	for _, op := range []sdk.Op{keysOp(keyPut("/c", "7")), {Kind: sdk.OpPut, Path: "/etcd", Data: make([]byte, maxRetentionData+1)}} {
		if _, code, _ := k.do(Actor{}, op); code != sdk.CodeQuotaExceeded {
			t.Errorf("%v beyond the quota: %v", op.Kind, code)
		}
	}
	k.must(t, sdk.Op{Kind: sdk.OpPut, Path: "/etcd", Data: []byte(`{"compacted":2}`)}, keysOp(keyDelete(sdk.KeySpan{Start: "/a"})))
}

func BenchmarkKeys(b *testing.B) {
	const count = 500_000
	name := func(i int) string { return fmt.Sprintf("/registry/pods/default/pod-%07d", i*7919%count) }
	data := make([]byte, 100)
	fill := func(k *keyTree) {
		for i := range count {
			k.must(b, keysOp(keyPut(name(i), string(data))))
		}
	}
	k := newKeyTree(b)
	b.Run("create 500000", func(b *testing.B) {
		for b.Loop() {
			k = newKeyTree(b)
			fill(k)
		}
	})
	for _, op := range []sdk.Op{{Kind: sdk.OpPut, Path: keysRoot.Path(name(1)), Data: data}, keysOp(keyPut(name(1), string(data)))} {
		b.Run("write by "+op.Kind.String(), func(b *testing.B) {
			var effects []Effect
			for b.ReportAllocs(); b.Loop(); {
				_, _, effects = k.Write(Stamp{}, Actor{}, &op, effects[:0])
			}
		})
	}
	for what, step := range map[string]sdk.KeyStep{
		"get": {Span: sdk.KeySpan{Start: name(1)}}, "page of 500": {Span: sdk.KeyPrefix("/registry/"), Query: sdk.KeyQuery{Limit: 500}},
	} {
		b.Run(what, func(b *testing.B) {
			txn := keysOp(step).Keys
			for b.ReportAllocs(); b.Loop(); {
				keys.Evaluate(Keys(k.Tree, keysRoot), txn, keys.Options{})
			}
		})
	}
	b.Run("delete 500000", func(b *testing.B) {
		for b.Loop() {
			k.must(b, keysOp(keyDelete(sdk.KeyPrefix("/"))))
			b.StopTimer()
			fill(k)
			b.StartTimer()
		}
	})
}

// Apply must not work on each parent of such a key. That would stop every member for minutes, and again at each start.
func TestAKeyOfMillionsOfSlashesIsRefusedBesideADelete(t *testing.T) {
	k := newKeyTree(t)
	k.must(t, keysOp(keyPut("/a", "v")))
	_, code, _ := k.do(Actor{}, keysOp(keyDelete(sdk.KeySpan{Start: "/a"}), keyPut(strings.Repeat("/", 2<<20), "v")))
	if _, stays := Keys(k.Tree, keysRoot).Get("/a"); code != sdk.CodeTooLarge || !stays {
		t.Errorf("the transaction gives %v; the deleted key stays: %v", code, stays)
	}
}
