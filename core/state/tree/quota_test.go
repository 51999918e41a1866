package tree

import (
	"fmt"
	"strings"
	"testing"
	"unsafe"

	"github.com/grove-coordination/grove/sdk"
)

const teamQuota = quotaPath + "/team"

func newNode(path string, acl ...sdk.ACL) sdk.Op {
	if acl == nil {
		acl = sdk.OpenACL()
	}
	return sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: acl}
}

func newData(path, data string) sdk.Op {
	return sdk.Op{Kind: sdk.OpSetData, Path: path, Data: []byte(data), Version: sdk.AnyVersion}
}

func newACL(path string, acl ...sdk.ACL) sdk.Op {
	return sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: acl, Version: sdk.AnyVersion}
}

// openWith returns the open ACL with one more entry, whose scheme and id have so many bytes.
func openWith(bytes int) []sdk.ACL {
	return append(sdk.OpenACL(), sdk.ACL{Perms: sdk.PermRead, Identity: sdk.Identity{Scheme: "sasl", ID: strings.Repeat("u", bytes-4)}})
}

// setQuota creates /team and gives it a quota as zkCli.sh does.
func (g *grove) setQuota(limits string) {
	g.t.Helper()
	for _, path := range []string{"/team", teamQuota, teamQuota + "/" + limitsName, teamQuota + "/" + statsName} {
		g.write(sdk.OK, newNode(path))
	}
	g.write(sdk.OK, newData(teamQuota+"/"+limitsName, limits))
}

func (g *grove) expectStats(want string) {
	g.t.Helper()
	if got, _, _, _ := g.Get(teamQuota + "/" + statsName); string(got) != want {
		g.t.Errorf("the stats are %s, want %s", got, want)
	}
}

// The team tries every write that can store a long name or ACL. Below feature level 4 all of them succeed.
func TestQuotaCoversNamesAndACLs(t *testing.T) {
	long := strings.Repeat("n", 40_000)
	for _, limits := range []string{"byteHardLimit=10000", "totalHardLimit=10000"} {
		for name, op := range map[string]sdk.Op{
			"name":   newNode("/team/" + long),
			"ACL":    newNode("/team/a", openWith(len(long))...),
			"auth":   newNode("/team/a", sdk.ACL{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "auth"}}),
			"setACL": newACL("/team", openWith(len(long))...),
			"parent": {Kind: sdk.OpPut, Path: "/team/" + long + "/a"},
			"multi": {Kind: sdk.OpMulti, Ops: []sdk.Op{
				newNode("/team/a" + long[:9000]), newNode("/team/b" + long[:9000]), newNode("/team/c" + long[:9000]),
				newNode("/team/d" + long[:9000]), newNode("/team/e" + long[:9000]),
			}},
		} {
			t.Run(limits+"/"+name, func(t *testing.T) {
				for _, want := range []sdk.Code{sdk.OK, sdk.CodeQuotaExceeded} {
					g := newGrove(t)
					g.who = []sdk.Identity{{Scheme: "sasl", ID: long}}
					if want != sdk.OK {
						CountEverything(g.Tree)
					}
					g.setQuota(limits)
					g.write(want, op)
					checkFamilies(t, g.Tree)
				}
			})
		}
	}
}

// An entry takes memory, however short its id is.
func TestTotalCountsShortACLEntries(t *testing.T) {
	g := newGrove(t)
	CountEverything(g.Tree)
	g.setQuota("totalHardLimit=40000")
	acl := make([]sdk.ACL, 1024)
	for i := range acl {
		acl[i] = sdk.ACL{Perms: sdk.Perm(i), Identity: sdk.Identity{Scheme: "ip", ID: "::"}}
	}
	g.write(sdk.CodeQuotaExceeded, newNode("/team/a", acl...))
	g.write(sdk.CodeQuotaExceeded, newACL("/team", acl...))
	g.write(sdk.OK, newNode("/team/a", acl[:700]...))
}

func TestTotalIsExact(t *testing.T) {
	g := newGrove(t)
	g.setQuota("count=-1,bytes=-1=;totalHardLimit=344")
	g.expectStats("count=1,bytes=0") // as release 0.3.0 writes them
	CountEverything(g.Tree)
	g.write(sdk.OK, newNode("/team/a"))
	g.expectStats("count=2,bytes=0=;total=251") // twice 64, 48 and world:anyone, and the names team and a
	g.write(sdk.OK, newACL("/team/a", openWith(20)...))
	g.write(sdk.CodeQuotaExceeded, newData("/team/a", strings.Repeat("x", 26)))
	g.write(sdk.OK, newData("/team/a", strings.Repeat("x", 25)))
	g.expectStats("count=2,bytes=25=;total=344")

	g.Tree = saveAndLoad(t, g.Tree)
	CountEverything(g.Tree)
	g.write(sdk.CodeQuotaExceeded, newACL("/team/a", openWith(21)...))

	// What is over its quota may shrink.
	g.write(sdk.OK, newData(teamQuota+"/"+limitsName, "totalHardLimit=1"))
	g.write(sdk.OK, newACL("/team/a", openWith(19)...))
	g.write(sdk.OK, newData("/team/a", "x"))
	g.write(sdk.OK, sdk.Op{Kind: sdk.OpDeleteTree, Path: "/team/a"})
	g.expectStats("count=1,bytes=0=;total=127")
}

// Under ZooKeeper's limit for data, a long name does not use up that limit, and never keeps ordinary nodes out.
func TestOrdinaryNodesPassTheBoundForNames(t *testing.T) {
	g := newGrove(t)
	g.setQuota("byteHardLimit=10")
	g.write(sdk.OK, newNode("/team/"+strings.Repeat("n", 100_000))) // from before the upgrade
	CountEverything(g.Tree)
	for i := range 10 {
		g.write(sdk.OK, newNode(fmt.Sprint("/team/", i), openWith(ordinaryMeta-2*aclEntryCost-len("0worldanyone"))...))
	}
	g.write(sdk.CodeQuotaExceeded, newNode("/team/a", openWith(ordinaryMeta)...))
	g.write(sdk.OK, newACL("/team", openWith(1000)...))
	g.write(sdk.OK, newData("/team", "0123456789"))
	g.expectStats("count=12,bytes=10")

	g.write(sdk.OK, newData(teamQuota+"/"+limitsName, "byteHardLimit=10;totalHardLimit=1000000"))
	g.write(sdk.OK, newNode("/team/a", openWith(100_000)...))
}

func TestLeaseCannotStoreALongACL(t *testing.T) {
	g := newGrove(t)
	grant := sdk.Op{Kind: sdk.OpGrantLease, TTL: 1000, ACL: openWith(maxLeaseACLBytes)}
	g.write(sdk.OK, grant)
	CountEverything(g.Tree)
	g.write(sdk.CodeInvalidACL, grant)
	grant.ACL = openWith(maxLeaseACLBytes - 200)
	g.write(sdk.OK, grant)
}

func TestCountingNamesTakesNoMemory(t *testing.T) {
	if size := unsafe.Sizeof(family{}); size > 64 {
		t.Errorf("a parent takes %d bytes more than a leaf", size)
	}
}
