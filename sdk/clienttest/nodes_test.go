package clienttest_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/clienttest"
)

// An author writes a node twice and deletes it, without a version or an ACL. Each mistake on the way says what helps.
func TestNodesNeedNoVersionAndNoACL(t *testing.T) {
	ctx := t.Context()
	session := sdk.NewReopeningCaller(clienttest.Start(t).Host(), sdk.Login{})
	defer session.Close()
	nodes := sdk.NewNodes(session)
	must := func(result sdk.Result, err error) sdk.Result {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return result
	}
	fails := func(cause error, want string) func(sdk.Result, error) {
		return func(_ sdk.Result, err error) {
			t.Helper()
			if !errors.Is(err, cause) || err.Error() != want {
				t.Errorf("got %v, want %s", err, want)
			}
		}
	}

	fails(sdk.CodeNoNode, "get /app: node does not exist")(nodes.Get(ctx, "/app"))
	fails(sdk.CodeNoNode, "create /app/a: node does not exist; the parent is missing: create it first, or use Put")(
		nodes.Create(ctx, "/app/a", nil))
	fails(sdk.CodeBadArguments, `put: invalid path "app": must start with /; a path looks like /app/name`)(nodes.Put(ctx, "app", nil))

	noAdmin := []sdk.ACL{{Perms: sdk.PermAll &^ sdk.PermAdmin, Identity: sdk.Anyone}}
	must(nodes.Do(ctx, sdk.Op{Kind: sdk.OpCreate, Path: "/app", ACL: noAdmin}))
	must(nodes.Create(ctx, "/app/a", []byte("1")))
	if acl := must(nodes.Do(ctx, sdk.Op{Kind: sdk.OpGetACL, Path: "/app/a"})).ACL; !slices.Equal(acl, noAdmin) {
		t.Errorf("the new node has the ACL %v, want that of its parent", acl)
	}
	fails(sdk.CodeNodeExists, "create /app/a: node already exists; Put replaces its data")(nodes.Create(ctx, "/app/a", nil))
	must(nodes.Put(ctx, "/app/a", []byte("2")))
	fails(sdk.CodeBadVersion, "set /app/a: version does not match; read the node again and pass its Stat.Version, or pass sdk.AnyVersion")(
		nodes.Set(ctx, "/app/a", nil, 0))
	must(nodes.Set(ctx, "/app/a", []byte("3"), must(nodes.Get(ctx, "/app/a")).Stat.Version))
	if page := must(nodes.ListChildren(ctx, "/app", "")); len(page.Multi) != 1 || string(page.Multi[0].Data) != "3" {
		t.Errorf("the page is %+v, want the last data", page.Multi)
	}
	fails(sdk.CodeNotEmpty, "delete /app: node has children; DeleteTree deletes them too")(nodes.Delete(ctx, "/app"))
	must(nodes.Delete(ctx, "/app/a"))

	must(nodes.Do(ctx, sdk.Op{Kind: sdk.OpCreate, Path: "/app/", Mode: sdk.ModeEphemeralSequential}))
	if names, err := nodes.Children(ctx, "/app"); err != nil || !slices.Equal(names, []string{"0000000001"}) {
		t.Errorf("the children are %v, %v", names, err)
	}
	must(nodes.DeleteTree(ctx, "/app"))
	session.Close()
	fails(sdk.ErrSessionClosed, "put /app: "+sdk.ErrSessionClosed.Error()+"; open another session, as a ReopeningCaller does until you close it")(
		nodes.Put(ctx, "/app", nil))
}
