package tree

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// crowded is a tree whose root has more children than are listed in one go.
func crowded(t testing.TB) *Tree {
	tree := New()
	for i := range 2 * longList {
		mustWrite(t, tree, Actor{}, sdk.Op{Kind: sdk.OpCreate, Path: fmt.Sprintf("/n%d", i)})
	}
	return tree
}

// listing is a read of all children at a path.
func listing(path string) *sdk.Op { return &sdk.Op{Kind: sdk.OpGetChildren, Path: path} }

// flip creates or deletes one of the children of crowded.
func flip(t testing.TB, r *rand.Rand, tree *Tree) {
	path := fmt.Sprintf("/n%d", r.IntN(3*longList))
	if tree.nodes.find(path) == 0 {
		mustWrite(t, tree, Actor{}, sdk.Op{Kind: sdk.OpCreate, Path: path})
	} else {
		mustWrite(t, tree, Actor{}, sdk.Op{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion})
	}
}

// TestPrepareWhileChildrenChange: what is prepared while children come and go is the list as it is in the end, and it is
// not gathered in one go.
func TestPrepareWhileChildrenChange(t *testing.T) {
	for seed := range uint64(5) {
		r, tree := rand.New(rand.NewPCG(seed, 3)), crowded(t)
		if tree.Ready(listing(rootPath)) || !tree.Ready(listing(systemPath)) || !tree.Ready(listing("/none")) {
			t.Fatal("what is ready is not, or the other way round")
		}
		var lock intruder
		lock.write = func() {
			if seed%2 > 0 && lock.times > 3 && r.IntN(3) == 0 {
				tree.Children(rootPath) // one who does not ask whether it is ready
			}
			for range 50 {
				flip(t, r, tree)
			}
		}
		tree.Prepare(listing(rootPath), &lock, &lock)
		f := tree.nodes.families.at(tree.nodes.at(tree.nodes.root).family)
		if f.sorted.Load().missing() || tree.layers.oldest != nil {
			t.Fatal("there is no list, or an image is left")
		}
		if lock.times < 2*longList/gatherOne {
			t.Errorf("the lock was taken %d times", lock.times)
		}
		if held := f.sorted.Load(); len(held.names) == 0 || len(held.changes) == 0 {
			t.Errorf("%d names and %d changes were held", len(held.names), len(held.changes))
		}
		if got, want := tree.Children(rootPath), tree.nodes.order(f).names; !slices.Equal(got, want) {
			t.Fatalf("%d names, want %d", len(got), len(want))
		}
	}
}

// TestPrepareOfAListThatChanged: it is merged before it is read, and a read after that copies nothing.
func TestPrepareOfAListThatChanged(t *testing.T) {
	r, tree := rand.New(rand.NewPCG(5, 5)), crowded(t)
	tree.Children(rootPath)
	for range 100 {
		flip(t, r, tree)
	}
	if tree.Ready(listing(rootPath)) {
		t.Fatal("it is ready though children came and went")
	}
	tree.Prepare(listing(rootPath), forbidden{t}, unlocked{})
	if n := testing.AllocsPerRun(1, func() { tree.Children(rootPath) }); n != 0 || !tree.Ready(listing(rootPath)) {
		t.Errorf("%v allocations", n)
	}
	checkFamilies(t, tree)
}

// TestPrepareWhereChildrenNeverRest comes to its end, and what it has made is right.
func TestPrepareWhereChildrenNeverRest(t *testing.T) {
	for seed := range uint64(20) {
		r, tree := rand.New(rand.NewPCG(seed, 6)), crowded(t)
		first := tree.Children(rootPath)
		lock := intruder{write: func() {
			for range 1 + seed {
				flip(t, r, tree)
			}
		}}
		want := 3 + maxPatches
		if 1+seed > fewChanges {
			want = 3
		}
		if tree.Prepare(listing(rootPath), forbidden{t}, &lock); lock.times != want {
			t.Errorf("the lock was taken %d times, want %d", lock.times, want)
		}
		held := tree.nodes.families.at(tree.nodes.at(tree.nodes.root).family).sorted.Load()
		if len(held.changes) != int(1+seed) || &held.names[0] == &first[0] || cap(held.names) > len(held.names) {
			t.Errorf("%d changes are still to come", len(held.changes))
		}
		checkFamilies(t, tree)
	}
}

// TestPagesWhileChildrenChange: each page and its count are those of a list that is made afresh, while the children grow to
// many parts and shrink to none, and whether or not somebody prepares the read or asks for all names.
func TestPagesWhileChildrenChange(t *testing.T) {
	r, tree := rand.New(rand.NewPCG(9, 9)), New()
	mustWrite(t, tree, Actor{}, sdk.Op{Kind: sdk.OpCreate, Path: "/a"})
	order := r.Perm(longList + 2*partSize)
	check := func() {
		op := sdk.Op{Kind: sdk.OpListChildren, Path: "/a", After: fmt.Sprint(r.IntN(len(order))), Limit: 1 + r.Int32N(2*partSize)}
		all := tree.nodes.order(tree.nodes.household(tree.nodes.at(tree.nodes.find("/a")))).names
		if r.IntN(2) == 0 {
			tree.Prepare(&op, unlocked{}, unlocked{})
		}
		page, _ := tree.Read(nil, &op)
		var got []string
		for _, child := range page.Multi {
			got = append(got, child.Path[len("/a/"):])
		}
		rest := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return name <= op.After })
		if want := rest[:min(len(rest), int(op.Limit))]; !slices.Equal(got, want) || int(page.Count) != len(rest)-len(want) {
			t.Fatalf("after %s: %d names and %d more, want %d of %d", op.After, len(got), page.Count, len(want), len(rest))
		}
		if r.IntN(20) > 0 && len(all) > 0 {
			return
		}
		tree.Prepare(listing("/a"), unlocked{}, unlocked{})
		if got := tree.Children("/a"); got == nil || !slices.Equal(got, all) {
			t.Fatalf("%d names, want %d", len(got), len(all))
		}
	}
	for _, kind := range []sdk.OpKind{sdk.OpCreate, sdk.OpDelete} {
		for i, n := range order {
			mustWrite(t, tree, Actor{}, sdk.Op{Kind: kind, Path: fmt.Sprint("/a/", n), Version: sdk.AnyVersion})
			if r.IntN(40) == 0 || i >= len(order)-20 {
				check()
			}
		}
	}
	checkFamilies(t, tree)
}

// TestPageBesideAProducerDoesNotCopyTheList: a page after a create and a delete allocates far less than all names.
func TestPageBesideAProducerDoesNotCopyTheList(t *testing.T) {
	const children, pages = 50_000, 100
	tree := New()
	for i := range children {
		mustWrite(t, tree, Actor{}, sdk.Op{Kind: sdk.OpCreate, Path: fmt.Sprint("/n", i)})
	}
	tree.Children(rootPath)
	bytes := allocated(func() {
		for i := range pages {
			mustWrite(t, tree, Actor{}, sdk.Op{Kind: sdk.OpCreate, Path: fmt.Sprint("/n", children+i)})
			mustWrite(t, tree, Actor{}, sdk.Op{Kind: sdk.OpDelete, Path: fmt.Sprint("/n", i), Version: sdk.AnyVersion})
			op := sdk.Op{Kind: sdk.OpListChildren, Path: rootPath, After: fmt.Sprint("n", i), Limit: 10}
			if i%2 == 0 {
				tree.Prepare(&op, forbidden{t}, unlocked{})
			}
			tree.Read(nil, &op)
		}
	})
	if whole := uint64(children * listedBytes); bytes/pages > whole/20 {
		t.Errorf("a page allocates %d bytes, and the list has %d", bytes/pages, whole)
	}
}

// forbidden is a lock that is not to be taken.
type forbidden struct{ t *testing.T }

func (f forbidden) Lock()   { f.t.Error("nobody had to be kept out") }
func (f forbidden) Unlock() {}

// TestPrepareWhatGoes: the node may be deleted meanwhile, and somebody may read it.
func TestPrepareWhatGoes(t *testing.T) {
	tree, times := New(), 0
	mustWrite(t, tree, Actor{}, sdk.Op{Kind: sdk.OpCreate, Path: "/a"})
	for i := range longList {
		mustWrite(t, tree, Actor{}, sdk.Op{Kind: sdk.OpCreate, Path: fmt.Sprintf("/a/%d", i)})
	}
	tree.Prepare(listing("/a"), unlocked{}, &intruder{write: func() {
		if times++; times == 2 {
			if got := tree.Children("/a"); len(got) != longList {
				t.Errorf("a reader saw %d children", len(got))
			}
			removeAll(t, tree, "/a")
			mustWrite(t, tree, Actor{}, sdk.Op{Kind: sdk.OpDelete, Path: "/a", Version: sdk.AnyVersion})
			mustWrite(t, tree, Actor{}, sdk.Op{Kind: sdk.OpCreate, Path: "/a"})
		}
	}})
	if got := tree.Children("/a"); times < 2 || len(got) != 0 {
		t.Errorf("after %d stretches a new node has children %q", times, got)
	}
	checkFamilies(t, tree)
}

// TestPrepareBesideWrites is for the race detector.
func TestPrepareBesideWrites(t *testing.T) {
	tree, r := crowded(t), rand.New(rand.NewPCG(4, 4))
	var lock sync.RWMutex
	done := make(chan struct{})
	go func() {
		defer close(done)
		for range 5 {
			tree.Prepare(listing(rootPath), &lock, lock.RLocker())
			lock.RLock()
			tree.Children(rootPath)
			lock.RUnlock()
		}
	}()
	for going := true; going; {
		select {
		case <-done:
			going = false
		default:
			lock.Lock()
			flip(t, r, tree)
			lock.Unlock()
		}
	}
	checkFamilies(t, tree)
}

// BenchmarkPrepareOfAListThatChanged tells how long a writer waits at most while 100,000 names, of which one is new, are
// made ready and read.
func BenchmarkPrepareOfAListThatChanged(b *testing.B) {
	tree := New()
	for i := range 100_000 {
		mustWrite(b, tree, Actor{}, sdk.Op{Kind: sdk.OpCreate, Path: fmt.Sprintf("/n%d", i)})
	}
	tree.Children(rootPath)
	var held time.Duration
	for b.Loop() {
		mustWrite(b, tree, Actor{}, sdk.Op{Kind: sdk.OpDelete, Path: "/n7777", Version: sdk.AnyVersion})
		mustWrite(b, tree, Actor{}, sdk.Op{Kind: sdk.OpCreate, Path: "/n7777"})
		var lock stopwatch
		tree.Prepare(listing(rootPath), &lock, &lock)
		lock.Lock()
		tree.Children(rootPath)
		lock.Unlock()
		held += lock.longest
	}
	b.ReportMetric(float64(held.Nanoseconds())/float64(b.N), "held-ns/op")
}

// BenchmarkPrepare tells how long a writer waits at most while the names of 100,000 children are made ready.
func BenchmarkPrepare(b *testing.B) {
	tree := New()
	for i := range 100_000 {
		mustWrite(b, tree, Actor{}, sdk.Op{Kind: sdk.OpCreate, Path: fmt.Sprintf("/n%d", i)})
	}
	var lock stopwatch
	f := tree.nodes.families.at(tree.nodes.at(tree.nodes.root).family)
	for b.Loop() {
		f.sorted.Store(nil)
		tree.Prepare(listing(rootPath), &lock, &lock)
	}
	b.ReportMetric(float64(lock.longest.Nanoseconds()), "longest-ns")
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

func TestListsOmitThePrivateNodesOfFrontends(t *testing.T) {
	tree := New()
	frontend := Actor{Identities: []sdk.Identity{{Scheme: sdk.SchemeFrontend, ID: "nats"}, sdk.Super}}
	private := []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "auth"}}}
	for _, dir := range []string{sdk.GroveRoot, sdk.FrontendsRoot, sdk.FrontendsRoot + "/open", "/app"} {
		if _, exists := tree.Stat(dir); !exists {
			mustWrite(t, tree, frontend, sdk.Op{Kind: sdk.OpCreate, Path: dir, ACL: sdk.OpenACL()})
		}
		mustWrite(t, tree, frontend, sdk.Op{Kind: sdk.OpCreate, Path: dir + "/open", ACL: sdk.OpenACL()})
		mustWrite(t, tree, frontend, sdk.Op{Kind: sdk.OpCreate, Path: dir + "/private", ACL: private})
	}
	for _, c := range []struct {
		who  []sdk.Identity
		dir  string
		want []string
	}{
		{nil, sdk.FrontendsRoot, []string{"open"}},
		{nil, sdk.FrontendsRoot + "/open", []string{"open"}},
		{frontend.Identities[:1], sdk.FrontendsRoot, []string{"open", "private"}},
		{[]sdk.Identity{sdk.Super}, sdk.FrontendsRoot, []string{"open", "private"}},
		{nil, sdk.GroveRoot, []string{"frontends", "open", "private"}},
		{nil, "/app", []string{"open", "private"}},
	} {
		for _, kind := range []sdk.OpKind{sdk.OpGetChildren, sdk.OpGetChildren2, sdk.OpListChildren, sdk.OpFilteredList} {
			result, code := tree.Read(c.who, &sdk.Op{Kind: kind, Path: c.dir})
			names := result.Children
			for _, child := range result.Multi {
				_, name := sdk.SplitPath(child.Path)
				names = append(names, name)
			}
			if code != sdk.OK || !slices.Equal(names, c.want) {
				t.Errorf("%v of %s by %v: %q, %v; want %q", kind, c.dir, c.who, names, code, c.want)
			}
		}
	}
}
