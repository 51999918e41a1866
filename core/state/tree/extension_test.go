package tree

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// grove is a tree, and a client that writes to it once in each millisecond.
type grove struct {
	*Tree
	t       *testing.T
	at      Stamp
	who     []sdk.Identity
	effects []Effect // of the last write
}

var annLogin = sdk.Identity{Scheme: "digest", ID: "ann:hash"}

func newGrove(t *testing.T) *grove { return &grove{Tree: New(), t: t} }

// write expects a code, which of a multi is that of its failed operation. A write that fails must change nothing.
func (g *grove) write(want sdk.Code, op sdk.Op) sdk.Result {
	g.t.Helper()
	before := g.Hash()
	g.at = Stamp{g.at.Zxid + 1, g.at.Time + 1}
	var result sdk.Result
	var code sdk.Code
	result, code, g.effects = g.Write(g.at, Actor{Session: 1, Identities: g.who}, &op, nil)
	if i := slices.IndexFunc(result.Multi, func(r sdk.OpResult) bool { return r.Code != sdk.OK }); i >= 0 {
		code = result.Multi[i].Code
	}
	if code != want || code != sdk.OK && (g.Hash() != before || len(g.effects) > 0) {
		g.t.Fatalf("%v %s: %v, want %v; effects %q", op.Kind, op.Path, code, want, g.told())
	}
	return result
}

func (g *grove) told() string {
	var lines []string
	for _, e := range g.effects {
		if !sdk.Below(e.Path, sdk.LeasesRoot) {
			lines = append(lines, e.Kind.String()+" "+e.Path)
		}
	}
	return strings.Join(lines, ", ")
}

func (g *grove) expect(told string) {
	g.t.Helper()
	if got := g.told(); got != told {
		g.t.Errorf("the effects are %q, want %q", got, told)
	}
}

func (g *grove) grant() int64 {
	return g.write(sdk.OK, sdk.Op{Kind: sdk.OpGrantLease, TTL: 1000}).Attributes.Lease
}

func putOp(path string, lease int64) sdk.Op {
	return sdk.Op{Kind: sdk.OpPut, Path: path, Data: []byte("v"), Lease: lease}
}

func allOf(ops ...sdk.Op) sdk.Op { return sdk.Op{Kind: sdk.OpMulti, Ops: ops} }

var failing = sdk.Op{Kind: sdk.OpCheck, Path: "/none"}

func TestPutCreatesOrSets(t *testing.T) {
	g := newGrove(t)
	g.who = []sdk.Identity{annLogin}
	private := []sdk.ACL{{Perms: sdk.PermAll, Identity: annLogin}}
	g.write(sdk.OK, sdk.Op{Kind: sdk.OpPut, Path: "/a", ACL: private})
	g.write(sdk.OK, sdk.Op{Kind: sdk.OpPut, Path: "/a/b/c/", Mode: sdk.ModePersistentSequential, Parents: sdk.ModeContainer})
	g.expect("created /a/b, created /a/b/c, created /a/b/c/0000000000")
	if r, _ := g.Read(g.who, &sdk.Op{Kind: sdk.OpGetNode, Path: "/a/b/c"}); !slices.Equal(r.ACL, private) || !r.Attributes.Container {
		t.Errorf("the new parent has %v and %+v", r.ACL, r.Attributes)
	}
	if r := g.write(sdk.OK, putOp("/a/b", 0)); r.Path != "/a/b" || r.Stat.Version != 1 {
		t.Errorf("the set gives %+v", r)
	}
	g.write(sdk.CodeNoAuth, sdk.Op{Kind: sdk.OpPut, Path: "/x/y", ACL: []sdk.ACL{readable}}) // after it has created /x
	g.write(sdk.CodeTooLarge, putOp(strings.Repeat("/d", sdk.MaxPutParents+2), 0))
	g.write(sdk.CodeTooLarge, putOp("/"+strings.Repeat("long", 20_000)+strings.Repeat("/d", 200), 0))
	g.write(sdk.CodeBadArguments, putOp("/a//b", 0))
	g.who = nil
	g.write(sdk.CodeNoAuth, putOp("/a", 0))
}

func TestDeleteTreeIsAllOrNothing(t *testing.T) {
	skipIfShort(t)
	g := newGrove(t)
	g.write(sdk.OK, allOf(putOp("/a/b/c", 0), putOp("/a/b-c/d", 0), putOp("/ab", 0)))
	g.write(sdk.OK, sdk.Op{Kind: sdk.OpSetACL, Path: "/a/b-c", ACL: []sdk.ACL{readable}, Version: -1})
	g.write(sdk.CodeNoAuth, sdk.Op{Kind: sdk.OpDeleteTree, Path: "/a"})
	g.who = []sdk.Identity{sdk.Super}
	g.write(sdk.CodeBadArguments, sdk.Op{Kind: sdk.OpDeleteTree, Path: "/"})
	g.write(sdk.OK, sdk.Op{Kind: sdk.OpDeleteTree, Path: "/a"})
	g.expect("deleted /a/b/c, deleted /a/b-c/d, deleted /a/b-c, deleted /a/b, deleted /a")

	var puts []sdk.Op
	for i := range sdk.MaxTransactionNodes {
		puts = append(puts, putOp(fmt.Sprint("/many/", i), 0))
	}
	g.write(sdk.OK, allOf(puts...))
	g.write(sdk.CodeTooLarge, sdk.Op{Kind: sdk.OpDeleteTree, Path: "/many"})
	g.write(sdk.OK, allOf(sdk.Op{Kind: sdk.OpDeleteTree, Path: "/ab"}, sdk.Op{Kind: sdk.OpDelete, Path: "/many/0"}))
	g.write(sdk.OK, sdk.Op{Kind: sdk.OpDeleteTree, Path: "/many"})
}

// A node that was deleted and created again has its old version. The exact checks tell the difference.
func TestExactChecks(t *testing.T) {
	g := newGrove(t)
	read := g.write(sdk.OK, putOp("/a/b/c", 0)).Stat.Mzxid
	exact, absent := sdk.Op{Kind: sdk.OpCheckZxid, Path: "/a/b/c", Zxid: read}, sdk.Op{Kind: sdk.OpCheckAbsent, Path: "/a/b/c"}
	below := func(zxid int64) sdk.Op { return allOf(sdk.Op{Kind: sdk.OpCheckBelow, Path: "/a", Zxid: zxid}) }
	g.write(sdk.OK, allOf(exact, putOp("/a", 0), putOp("/ab", 0)))
	g.write(sdk.OK, below(read))
	g.write(sdk.CodeNodeExists, allOf(absent))
	for _, change := range []sdk.Op{putOp("/a/b/c", 0), {Kind: sdk.OpDelete, Path: "/a/b/c", Version: -1}, allOf(absent, putOp("/a/b/c", 0))} {
		before := g.at.Zxid
		g.write(sdk.OK, change)
		g.write(sdk.CodeBadVersion, below(before))
		g.write(sdk.OK, below(before+1))
	}
	g.write(sdk.OK, allOf(sdk.Op{Kind: sdk.OpCheck, Path: "/a/b/c", Version: 0}))
	g.write(sdk.CodeBadVersion, allOf(exact))
}

func TestLeaseEndsWithItsNodes(t *testing.T) {
	g := newGrove(t)
	lease, other := g.grant(), g.grant()
	g.write(sdk.OK, allOf(putOp("/a", lease), putOp("/a/b", lease), putOp("/p", lease), putOp("/p/child", 0), putOp("/moved", lease), putOp("/kept", lease)))
	g.write(sdk.OK, allOf(putOp("/moved", other), putOp("/kept", 0), putOp("/a", sdk.KeepLease), sdk.Op{Kind: sdk.OpSetData, Path: "/a/b", Version: -1}))
	g.write(sdk.CodeNoNode, allOf(putOp("/a", 0), sdk.Op{Kind: sdk.OpDeleteTree, Path: "/p"}, putOp("/new", lease), failing))
	g.at.Time += 900
	g.write(sdk.OK, sdk.Op{Kind: sdk.OpRenewLease, Lease: lease})

	image := g.Capture()
	hash := g.Hash()
	due := func(after, led int64) []string {
		paths, _ := g.Due(Sweeping{Now: g.at.Time + after, Led: led}, 0, 10)
		return paths
	}
	if !slices.Equal(due(1000, 1000), []string{leasePath(other)}) || len(due(1001, 1000)) != 2 || len(due(5000, 999)) != 0 {
		t.Errorf("due are %q, then %q, and for a new leader %q", due(1000, 1000), due(1001, 1000), due(5000, 999))
	}
	end := Stamp{g.at.Zxid + 1, g.at.Time + 1001}
	g.effects, _ = g.SweepWithLeases(end, leasePath(lease), nil)
	g.expect("changed /p, deleted /a/b, deleted /a")

	var snapshot bytes.Buffer
	if err := image.Save(&snapshot, new(sync.Mutex)); err != nil {
		t.Fatal(err)
	}
	image.Release()
	loaded, err := Load(&snapshot)
	if err != nil || loaded.Hash() != hash {
		t.Fatalf("the image differs from the tree at its time: %v", err)
	}
	if loaded.SweepWithLeases(end, leasePath(lease), nil); loaded.Hash() != g.Hash() {
		t.Error("the loaded tree ends the lease differently")
	}
	g.at = end
	g.write(sdk.CodeNoLease, sdk.Op{Kind: sdk.OpRenewLease, Lease: lease})
	g.write(sdk.CodeNoLease, putOp("/late", lease))
	g.write(sdk.OK, sdk.Op{Kind: sdk.OpRevokeLease, Lease: other})
	g.expect("deleted /moved")
	if _, left := g.Stat(sdk.LeasesRoot); left || len(g.holders.byNode)+len(g.holders.byLease)+g.Timed() > 0 {
		t.Errorf("something is left of the leases: %+v", g.holders)
	}
}

// A lease is no way around an ACL, and belongs to the client that has logged in.
func TestLeaseNeedsPermissions(t *testing.T) {
	g := newGrove(t)
	open := g.grant()
	g.who = []sdk.Identity{annLogin}
	anns := g.grant()
	g.write(sdk.OK, sdk.Op{Kind: sdk.OpPut, Path: "/fixed/a", ACL: []sdk.ACL{{Perms: sdk.PermAll &^ sdk.PermDelete, Identity: sdk.Anyone}}})
	g.write(sdk.CodeNoAuth, putOp("/fixed/a", anns))
	g.write(sdk.CodeNodeExists, sdk.Op{Kind: sdk.OpGrantLease, Lease: open, TTL: 1000})
	g.write(sdk.CodeBadArguments, sdk.Op{Kind: sdk.OpGrantLease, TTL: 999})
	g.who = nil
	for _, op := range []sdk.Op{putOp("/b", anns), {Kind: sdk.OpRenewLease, Lease: anns}, {Kind: sdk.OpRevokeLease, Lease: anns}} {
		g.write(sdk.CodeNoAuth, op)
	}
}

func TestChildrenInPages(t *testing.T) {
	g := newGrove(t)
	for _, name := range []string{"e", "b", "a", "d"} {
		g.write(sdk.OK, putOp("/p/"+name, 0))
	}
	g.write(sdk.OK, sdk.Op{Kind: sdk.OpPut, Path: "/p/c", Data: []byte("secret"), ACL: []sdk.ACL{{Perms: sdk.PermAll, Identity: annLogin}}})
	g.write(sdk.OK, sdk.Op{Kind: sdk.OpPut, Path: "/p/d", Data: make([]byte, sdk.MaxPageBytes)})
	for after, want := range map[string]string{"": "/p/a 1, /p/b 1, /p/c 0, and 2", "b": "/p/c 0, /p/d 1048576, and 1", "/p/d": "/p/e 1, and 0", "e": "and 0"} {
		r, code := g.Read(nil, &sdk.Op{Kind: sdk.OpListChildren, Path: "/p", After: after, Limit: 3})
		got := ""
		for _, child := range r.Multi {
			got += fmt.Sprint(child.Path, " ", len(child.Data), ", ")
			if (child.Code == sdk.CodeNoAuth) != (child.Path == "/p/c") {
				t.Errorf("%s: %v", child.Path, child.Code)
			}
		}
		if got += fmt.Sprint("and ", r.Count); code != sdk.OK || got != want {
			t.Errorf("after %q: %s, %v, want %s", after, got, code, want)
		}
	}
}

// A small multi must not make the server read one long ACL for minutes.
func TestMultiLimitsTheACLsThatItWrites(t *testing.T) {
	g := newGrove(t)
	long := append(sdk.OpenACL(), sdk.ACL{Perms: sdk.PermRead, Identity: sdk.Identity{Scheme: "sasl", ID: strings.Repeat("x", 1<<20)}})
	g.write(sdk.OK, sdk.Op{Kind: sdk.OpCreate, Path: "/a", ACL: long})
	times := func(count int, ops ...sdk.Op) sdk.Op {
		return sdk.Op{Kind: sdk.OpMulti, Ops: slices.Repeat(ops, count)}
	}
	set := sdk.Op{Kind: sdk.OpSetData, Path: "/a", Version: sdk.AnyVersion}
	g.write(sdk.OK, times(200, set)) // as in a log from before level 8
	LimitACLs(g.Tree)
	g.write(sdk.OK, times(127, set))
	if r := g.write(sdk.CodeTooLarge, times(200, set)).Refusal; r == nil || r.Op != 127 || r.Path != "/a" {
		t.Errorf("the refusal is %+v", r)
	}
	g.write(sdk.CodeTooLarge, times(200, putOp("/a/b", 0), sdk.Op{Kind: sdk.OpDelete, Path: "/a/b", Version: sdk.AnyVersion}))
}
