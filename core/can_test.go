package core

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// harmless has an operation for each word of Can, which needs that permission and then fails for another cause.
var harmless = map[string]sdk.Op{
	"read":   {Kind: sdk.OpGetData},
	"write":  {Kind: sdk.OpSetData, Version: 1 << 20},
	"create": {Kind: sdk.OpCreate, ACL: sdk.OpenACL()},
	"delete": {Kind: sdk.OpDelete, Version: 1 << 20},
	"admin":  {Kind: sdk.OpSetACL, ACL: sdk.OpenACL(), Version: 1 << 20},
}

// An administrator asks about each user, and each user tries. Roles and ACLs are random, also those of Grove's own nodes.
// TestEveryFrontendDecidesLikeTheModel in cmd/grove makes the comparison at the other ports.
func TestCanSaysWhatARequestGets(t *testing.T) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			simulate(t, func(t *testing.T) { compareCan(t, rand.New(rand.NewPCG(seed, 0)), seed%2 == 0) })
		})
	}
}

func compareCan(t *testing.T, random *rand.Rand, loginRequired bool) {
	n := openNode(t, Config{ID: "n1", LoginRequired: loginRequired, Super: []sdk.Identity{boss}})
	withTeam(t, n)
	root := openClient(t, n, sdk.Login{Identities: []sdk.Identity{boss}})
	changing := []string{"/team", "/team/app", "/team/app/key", "/open", "/open/key", "/zookeeper/extra", "/zookeeper/quota/open",
		"/zookeeper/quota/open/zookeeper_limits", "/zookeeper/quota/team", "/zookeeper/quota/team/zookeeper_limits", "/grove", "/grove/modules", "/grove/modules/team:m", "/grove/modules/m"}
	for _, path := range changing[1:] {
		root.must(create(path, "count=1000"))
	}
	changing = append(changing, "/", sdk.ZooKeeperRoot)
	lease := root.must(dayLease("ann")).Result.Attributes.Lease
	paths := append(slices.Clone(changing), sdk.LeasesRoot, fmt.Sprint(sdk.LeasesRoot, "/", lease), "/zookeeper/config", "/zookeeper/quota")

	mustAccess(t, n, access.Request{Do: access.AddRole, Name: "ruler", Rights: []access.Right{access.RightRules}})
	mustAccess(t, n, access.Request{Do: access.AddAccount, Name: "cid", Roles: []string{"ruler"}})
	certificate := sdk.Identity{Scheme: "x509", ID: "CN=host"}
	users := map[string]*client{
		"world:anyone": openClient(t, n, sdk.Login{Require: sdk.Requirement{Named: loginRequired}}),
		"x509:CN=host": openClient(t, n, sdk.Login{Identities: []sdk.Identity{certificate}}),
	}
	named := []sdk.Identity{sdk.Anyone, certificate}
	for _, name := range []string{"ann", "ben", "cid"} {
		token, _ := newTokenOf(t, n, name, access.Request{})
		users[name], named = loggedInWith(t, n, token), append(named, sdk.Identity{Scheme: sdk.SchemeSASL, ID: name})
	}
	perms := func() sdk.Perm { return sdk.Perm(1 + random.IntN(31)) }
	operations, names, answers := slices.Sorted(maps.Keys(harmless)), slices.Sorted(maps.Keys(users)), map[bool]int{}
	for range 30 {
		mustAccess(t, n, access.Request{Do: access.ChangeRole, Name: "team.reader", Grants: grantOn(changing[random.IntN(3)], perms())})
		acl := []sdk.ACL{{Perms: perms(), Identity: named[random.IntN(len(named))]}, {Perms: perms(), Identity: named[random.IntN(len(named))]}}
		root.must(sdk.Op{Kind: sdk.OpSetACL, Path: changing[random.IntN(len(changing))], ACL: acl, Version: sdk.AnyVersion})
		for range 30 {
			name, operation, path := names[random.IntN(len(names))], operations[random.IntN(len(operations))], paths[random.IntN(len(paths))]
			op := harmless[operation]
			op.Path = path
			code := users[name].ask(op).Code
			if code == sdk.CodeBadArguments || path == "/" && op.Kind.Info().OnParent { // no client can do that
				continue
			}
			if code == sdk.CodeNodeExists && sdk.Below(path, "/team") && (name == "ann" || name == "ben") {
				continue // on the way to its rights, a member of the team gets that answer also if it may not create
			}
			if random.IntN(2) == 0 && !strings.Contains(name, ":") {
				name = "sasl:" + name // as in an ACL
			}
			said := mustAccess(t, n, access.Request{Do: access.Can, Name: name, Operation: operation, Path: path}).Decision
			answers[said.Allowed]++
			if said.Allowed != (code != sdk.CodeNoAuth && code != sdk.CodeAuthRequired) {
				t.Errorf("can %s %s %s says %+v, and the request gets: %v", name, operation, path, *said, code)
			}
		}
	}
	if answers[true] < 100 || answers[false] < 100 {
		t.Errorf("the answers are too uniform: %v", answers)
	}
}
