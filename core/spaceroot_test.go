package core

import (
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// HBase creates its base node at every start, and other programs each node above it too. They continue if the node exists,
// and stop if the server refuses.
func TestOwnerFindsThatItsSpaceExistsBelowAClosedNode(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.do(access.Request{Do: access.AddSpace, Name: "gone", Path: "/gone"})
		w.do(access.Request{Do: access.AddAccount, Name: "gus", Roles: []string{"gone.owner"}})
		w.root.must(deleteOf("/gone"))
		w.root.must(create("/other", ""))
		for _, path := range []string{"/", "/apps"} {
			closed := []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Anyone}}
			w.root.must(sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: closed, Version: sdk.AnyVersion})
		}

		ruby := w.as("ruby")
		for _, path := range []string{"/apps", "/apps/red"} {
			for _, op := range probes(path) {
				switch append(op.Ops, op)[0].Kind {
				case sdk.OpCreate, sdk.OpCreate2, sdk.OpCreateContainer, sdk.OpCreateTTL:
					ruby.gets(sdk.CodeNodeExists, op)
					w.as("nora").gets(sdk.CodeNoAuth, op)
				}
			}
		}

		for _, path := range []string{"/apps/blue", "/apps/new", "/other"} {
			ruby.gets(sdk.CodeNoAuth, create(path, ""))
		}
		ruby.gets(sdk.CodeNoAuth, sdk.Op{Kind: sdk.OpCreate, Path: "/apps", Mode: sdk.ModePersistentSequential, ACL: sdk.OpenACL()})
		w.as("ruby", grantOf("/apps/red", sdk.PermRead)).gets(sdk.CodeNoAuth, create("/apps/red", ""))
		w.as("gus").gets(sdk.CodeNoAuth, create("/gone", ""))
	})
}
