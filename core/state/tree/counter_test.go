package tree

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// newCounted returns a tree whose subtree /c is counted.
func newCounted(t *testing.T) *grove {
	g := newGrove(t)
	g.write(sdk.OK, putOp("/c/old", 0))
	g.write(sdk.OK, sdk.Op{Kind: sdk.OpCountRevisions, Path: "/c"})
	return g
}

// expectCounted compares the revisions in the effects of the last write, each as PATH@REVISION BEFORE AFTER.
func (g *grove) expectCounted(want string) {
	g.t.Helper()
	var got []string
	for _, e := range g.effects {
		if c := e.Counted; c != nil {
			got = append(got, fmt.Sprintf("%s@%d %v %v", e.Path, c.Revision, c.Before.Revisions, c.After.Revisions))
		}
	}
	if strings.Join(got, ", ") != want {
		g.t.Errorf("the revisions are %q, want %q", got, want)
	}
}

func (g *grove) counter() int64 {
	node, _ := g.Read(nil, &sdk.Op{Kind: sdk.OpGetNode, Path: "/c"})
	return node.Attributes.Revision
}

func revisionOp(kind sdk.OpKind, path string, r sdk.Revisions) sdk.Op {
	return sdk.Op{Kind: kind, Path: path, Revisions: r}
}

func isAt(path string, revision int64) sdk.Op {
	return allOf(revisionOp(sdk.OpCheckRevision, path, sdk.Revisions{Modified: revision}))
}

func TestEachTransactionThatChangesValuesTakesOneRevision(t *testing.T) {
	g := newCounted(t)
	g.write(sdk.OK, allOf(putOp("/c/a/b", 0), putOp("/c/old", 0), putOp("/outside", 0)))
	g.expectCounted("/c/a/b@2 {0 0 0} {2 2 1}, /c/old@2 {1 1 1} {1 2 2}")
	g.write(sdk.OK, sdk.Op{Kind: sdk.OpPut, Path: "/c/no/value"})
	g.expectCounted("")
	g.write(sdk.CodeNoNode, allOf(putOp("/c/a", 0), failing))
	g.write(sdk.OK, putOp("/c", 0))
	g.expectCounted("/c@2 {0 0 0} {0 0 0}")
	g.write(sdk.OK, putOp("/c/a", 0))
	g.expectCounted("/c/a@3 {0 0 0} {3 3 1}")
	g.write(sdk.OK, sdk.Op{Kind: sdk.OpPut, Path: "/c/a"})
	g.expectCounted("/c/a@4 {3 3 1} {0 0 0}")
	g.write(sdk.OK, allOf(sdk.Op{Kind: sdk.OpDeleteTree, Path: "/c/a"}, putOp("/c/a/b", 0)))
	g.expectCounted("/c/a/b@5 {2 2 1} {0 0 0}, /c/a/b@5 {0 0 0} {5 5 1}")

	g.write(sdk.OK, sdk.Op{Kind: sdk.OpCreate, Path: "/c/mine", Data: []byte{}, ACL: sdk.OpenACL(), Mode: sdk.ModeEphemeral})
	g.effects = g.EndSession(Stamp{Zxid: 100}, 1, nil)
	g.expectCounted("/c/mine@7 {6 6 1} {0 0 0}")
	if g.counter() != 7 {
		t.Errorf("the counter is %d", g.counter())
	}
}

func TestChangesOfValuesNameTheirLeases(t *testing.T) {
	g := newCounted(t)
	lease := g.grant()
	for _, step := range []struct {
		op            sdk.Op
		before, after int64
	}{
		{putOp("/c/old", lease), 0, lease}, {putOp("/c/old", 0), lease, 0}, {putOp("/c/old", lease), 0, lease},
		{sdk.Op{Kind: sdk.OpRevokeLease, Lease: lease}, lease, lease},
	} {
		g.write(sdk.OK, step.op)
		if c := g.effects[0].Counted; c.Before.Lease != step.before || c.After.Lease != step.after {
			t.Errorf("%v gives %+v, want the leases %d and %d", step.op.Kind, c, step.before, step.after)
		}
	}
}

func TestRevisionsAreChecked(t *testing.T) {
	g := newCounted(t)
	g.write(sdk.OK, putOp("/c/a/b", 0))
	for path, revision := range map[string]int64{"/c": 2, "/c/old": 1, "/c/a": 0, "/c/a/b": 2, "/c/none": 0} {
		g.write(sdk.OK, isAt(path, revision))
		g.write(sdk.CodeBadVersion, isAt(path, revision+1))
		g.write(map[bool]sdk.Code{false: sdk.CodeBadVersion}[revision > 0], isAt(path, sdk.AnyRevision))
	}
	g.write(sdk.CodeNoNode, isAt("/outside", 0))

	g.write(sdk.OK, allOf(sdk.Op{Kind: sdk.OpDeleteTree, Path: "/c"}, putOp("/c/a/b", 0)))
	g.write(sdk.CodeNoNode, isAt("/c", sdk.AnyRevision))
	g.write(sdk.OK, sdk.Op{Kind: sdk.OpCountRevisions, Path: "/c"})
	g.write(sdk.OK, isAt("/c/a/b", 1))
}

func TestACopyChoosesItsRevisions(t *testing.T) {
	g := newCounted(t)
	given := revisionOp(sdk.OpSetRevision, "/c/a", sdk.Revisions{Created: 7, Modified: 50, Writes: 3})
	g.write(sdk.CodeBadArguments, allOf(given, revisionOp(sdk.OpSetRevision, "/c", sdk.Revisions{Modified: 51})))
	g.write(sdk.OK, allOf(given, putOp("/c/a", 0), putOp("/c/old", 0)))
	g.expectCounted("/c/a@50 {0 0 0} {7 50 3}, /c/old@50 {1 1 1} {1 50 2}")
	g.write(sdk.CodeBadVersion, allOf(given, putOp("/c/a", 0)))
	g.write(sdk.OK, sdk.Op{Kind: sdk.OpSetACL, Path: "/c", ACL: []sdk.ACL{readable}, Version: sdk.AnyVersion})
	g.write(sdk.CodeNoAuth, allOf(revisionOp(sdk.OpSetRevision, "/c/a", sdk.Revisions{Modified: 60}), putOp("/c/a", 0)))
}

func TestOnlySomeNodesCanBeCounted(t *testing.T) {
	g := newCounted(t)
	g.write(sdk.OK, sdk.Op{Kind: sdk.OpPut, Path: "/container/a", Parents: sdk.ModeContainer})
	g.write(sdk.OK, putOp("/above/counted", 0))
	g.write(sdk.OK, sdk.Op{Kind: sdk.OpCountRevisions, Path: "/above/counted"})
	for _, path := range []string{"/", "/zookeeper/quota", "/c/old", "/above", "/container"} {
		g.write(sdk.CodeBadArguments, sdk.Op{Kind: sdk.OpCountRevisions, Path: path})
	}
	g.write(sdk.OK, putOp("/c/old", 0))
	if g.write(sdk.OK, sdk.Op{Kind: sdk.OpCountRevisions, Path: "/c"}); g.counter() != 2 {
		t.Errorf("counting again has set the counter to %d", g.counter())
	}
}

func TestAContainerWithAValueStays(t *testing.T) {
	g := newCounted(t)
	for _, parent := range []string{"/c/value", "/c/none"} {
		g.write(sdk.OK, sdk.Op{Kind: sdk.OpPut, Path: parent + "/child", Parents: sdk.ModeContainer})
		g.write(sdk.OK, sdk.Op{Kind: sdk.OpDeleteTree, Path: parent + "/child"})
	}
	g.write(sdk.OK, putOp("/c/value", 0))
	if due, _ := g.Sweepable(0, 0, 10); fmt.Sprint(due) != "[/c/none]" {
		t.Errorf("%v would be deleted", due)
	}
}

func TestAParentWithoutItsValueGoesWithItsLastChild(t *testing.T) {
	g := newCounted(t)
	lease := g.grant()
	g.write(sdk.OK, allOf(putOp("/c/kept/a", 0), putOp("/c/kept/a/b", lease), putOp("/c/kept/a/b/c", 0)))
	g.write(sdk.OK, sdk.Op{Kind: sdk.OpPut, Path: "/c/kept/a"})
	g.write(sdk.OK, sdk.Op{Kind: sdk.OpRevokeLease, Lease: lease})
	g.expect("changed /c/kept/a/b")
	g.write(sdk.OK, sdk.Op{Kind: sdk.OpDeleteTree, Path: "/c/kept/a/b/c"})
	g.expect("deleted /c/kept/a/b/c, deleted /c/kept/a/b, deleted /c/kept/a")
	g.expectCounted("/c/kept/a/b/c@5 {2 2 1} {0 0 0}")
}

func TestAnImageKeepsItsRevisions(t *testing.T) {
	g := newCounted(t)
	g.write(sdk.OK, allOf(putOp("/c/leased", g.grant()), putOp("/c/gone", 0)))
	want, image := g.Hash(), g.Capture()
	defer image.Release()
	g.write(sdk.OK, allOf(putOp("/c/old", 0), putOp("/c/new", 0), sdk.Op{Kind: sdk.OpDeleteTree, Path: "/c/gone"}))
	g.write(sdk.OK, sdk.Op{Kind: sdk.OpDeleteTree, Path: "/c"})

	var saved bytes.Buffer
	if err := image.Save(&saved, unlocked{}); err != nil {
		t.Fatal(err)
	}
	loaded, err := Load(&saved)
	if err != nil || loaded.Hash() != want {
		t.Fatalf("the image is another tree: %v", err)
	}
	g.Tree = loaded
	g.write(sdk.OK, putOp("/c/gone", 0))
	g.expectCounted("/c/gone@3 {2 2 1} {2 3 2}")
}
