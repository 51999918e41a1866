package core

import (
	"testing"
	"time"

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
		ruby.gets(sdk.CodeNoAuth, create("/gone", ""))
	})
}

// closeNode leaves every client only the right to read a node.
func (w *teams) closeNode(path string) {
	w.t.Helper()
	w.root.must(sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: readOnlyACL, Version: sdk.AnyVersion})
}

var readOnlyACL = []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Anyone}}

func leasedPut(path string, lease int64) sdk.Op {
	return sdk.Op{Kind: sdk.OpPut, Path: path, Data: []byte("v"), Lease: lease}
}

func (c *client) newLease(acl ...sdk.ACL) int64 {
	c.t.Helper()
	return c.must(sdk.Op{Kind: sdk.OpGrantLease, TTL: time.Hour.Milliseconds(), ACL: acl}).Result.Attributes.Lease
}

func endOfLease(id int64) sdk.Op { return sdk.Op{Kind: sdk.OpRevokeLease, Lease: id} }

// The keys are older than their space, so its root is a container.
func TestRootOfASpaceOutlastsItsKeys(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeamsOn(t, Config{ID: "n1", Sweep: time.Second})
		openKeys(t, w.node).must(onKeys(putKey("/shop/leader", "a"), putKey("/other/k", "a")))
		w.closeNode("/etcd")
		w.do(access.Request{Do: access.AddSpace, Name: "shop", Path: "/etcd/shop"})
		w.do(access.Request{Do: access.AddAccount, Name: "ann", Roles: []string{"shop.owner"}})
		w.root.must(onKeys(deleteKeys(oneKey("/other/k"))))
		w.restart()
		leased := putKey("/shop", "v")
		leased.Lease = w.as("ann").newLease()

		for _, story := range [][]sdk.Op{
			{onKeys(deleteKeys(sdk.KeyPrefix("/shop/")))},
			{onKeys(putKey("/shop", "v")), onKeys(deleteKeys(oneKey("/shop")))},
			{onKeys(putKey("/shop", "v"), putKey("/shop/k", "v")), onKeys(deleteKeys(sdk.KeyPrefix("/shop")))},
			{onKeys(leased), endOfLease(leased.Lease)},
		} {
			ann := w.as("ann")
			for _, op := range story {
				ann.must(op)
			}
			time.Sleep(3 * time.Second)
			w.as("ada").lists("/etcd", "shop")
			if status, err := w.node.KeyStatus(t.Context(), etcd); err != nil || status.Keys != 0 {
				t.Fatalf("%d keys are left (%v)", status.Keys, err)
			}
		}
	})
}

func TestTeamCreatesItsMissingRootBelowAClosedNode(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.closeNode("/")
		ruby, program := w.as("ruby"), w.as("ruby", grantOf("/apps/red/app", sdk.PermAll))
		removeAll := sdk.Op{Kind: sdk.OpDeleteTree, Path: "/apps", Version: sdk.AnyVersion}
		w.root.must(removeAll)

		// The way to the space gives no right outside it.
		for _, op := range []sdk.Op{
			create("/apps", "data"), leasedPut("/apps/other", 0), leasedPut("/apps/blue/a", 0), {Kind: sdk.OpPut, Path: "/apps"},
			{Kind: sdk.OpCreate, Path: "/apps", Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()},
		} {
			ruby.gets(sdk.CodeNoAuth, op)
		}
		w.as("nora", grantOf("/", sdk.PermAll), grantOf("/apps/red", sdk.PermAll)).gets(sdk.CodeNoAuth, create("/apps", ""))
		w.root.gets(sdk.CodeNoNode, get("/apps"))
		if can := w.do(access.Request{Do: access.Can, Name: "ruby", Operation: "create", Path: "/apps/red/a"}).Decision; !can.Allowed {
			t.Errorf("can says no: %s", can.Because)
		}

		for _, restore := range []func(){
			func() { ruby.must(multiOf(create("/apps", ""), create("/apps/red", "data"))) },
			func() {
				ruby.must(multiOf(create("/apps", ""), sdk.Op{Kind: sdk.OpCreate, Path: "/apps/red", ACL: readOnlyACL}))
			},
			func() { ruby.must(leasedPut("/apps/red/a/b", 0)) },
			func() { program.must(leasedPut("/apps/red/app/b", 0)) },
			func() { w.root.must(leasedPut("/apps/red/a", 0)) },
		} {
			restore()
			ruby.must(leasedPut("/apps/red/a/next", 0))
			ruby.gets(sdk.CodeNoAuth, create("/apps/other", ""))
			w.root.must(removeAll)
		}

		// A root with a time to live ends as its creator has asked.
		ruby.must(create("/apps", ""))
		ruby.must(sdk.Op{Kind: sdk.OpCreateTTL, Path: "/apps/red", Mode: sdk.ModeTTL, TTL: 100, ACL: sdk.OpenACL()})
		await(t, "the end of the root", func() bool { return ruby.ask(get("/apps/red")).Code == sdk.CodeNoNode })
		ruby.must(create("/apps/red", ""))
	})
}
