package tree

import (
	"slices"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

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
