package core

import (
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Every member counts the writes of a space. An outsider's count in its own, and a removed space leaves no counts behind.
func TestUseOfSpacesIsCounted(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openSharedCluster(t, testShareRate, "n1", "n2")
		c.addSpace("a", 1)
		c.addSpace("b", 1)
		owner, outsider := c.login("a", 1, 0), c.login("b", 1, 0)
		for range 20 {
			owner.must(set("/a", "12345678"))
			outsider.ask(set("/a", "x"))
			outsider.ask(sdk.Op{Kind: sdk.OpSync, Path: "/a"})
		}
		letPass(2 * time.Second)
		if use := c.use("a"); use.Writes != 20 || use.WrittenBytes != 200 || use.Nodes != 1 {
			t.Errorf("%+v", use)
		}
		list := access.Request{Do: access.ListSpaces}
		if spaces := c.manage(list).Spaces; spaces[0].WriteRate != 2 || spaces[0].ByteRate != 20 || spaces[1].WriteRate != 4 {
			t.Errorf("%+v", spaces)
		}
		letPass(10 * time.Second)
		if spaces := c.manage(list).Spaces; spaces[0].WriteRate != 0 {
			t.Errorf("later: %+v", spaces)
		}
		c.manage(access.Request{Do: access.RemoveSpace, Name: "a", Force: true})
		if all := c.nodes[0].SpaceStats(); len(all) != 1 {
			t.Errorf("after the removal: %+v", all)
		}
		c.manage(access.Request{Do: access.AddSpace, Name: "a", Path: "/a"})
		if use := c.use("a"); use.Writes != 0 {
			t.Errorf("a new space of the same name: %+v", use)
		}
	})
}

// No kind of write takes a space beyond its quota, and a space that is beyond it can shrink.
func TestQuotaOfASpace(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openSharedCluster(t, testShareRate, "n1")
		c.addSpace("a", 1)
		c.addSpace("b", 1)
		owner, long := c.login("a", 0, 0), strings.Repeat("x", 200)
		owner.must(create("/a/data", long))
		owner.must(create("/a/spare", ""))
		lease := owner.must(sdk.Op{Kind: sdk.OpGrantLease, TTL: 60_000, ACL: sdk.OpenACL()}).Result.Attributes.Lease
		limit := func(nodes, bytes int64) {
			c.manage(access.Request{Do: access.ChangeSpace, Name: "a", MaxNodes: &nodes, MaxBytes: &bytes})
		}
		refusals := int64(0)
		refuses := func(ops ...sdk.Op) {
			t.Helper()
			for _, op := range ops {
				before := c.use("a")
				code := owner.outcome(op)
				refusals++
				if after := c.use("a"); code != sdk.CodeQuotaExceeded || after.Nodes != before.Nodes || after.Bytes != before.Bytes {
					t.Errorf("%v %.20s, mode %v: %v, and %+v became %+v", op.Kind, op.Path, op.Mode, code, before.Space, after.Space)
				}
			}
		}
		creates := func(data string) []sdk.Op {
			as := func(kind sdk.OpKind, mode sdk.CreateMode, ttl int64) sdk.Op {
				return sdk.Op{Kind: kind, Path: "/a/new", Data: []byte(data), ACL: sdk.OpenACL(), Mode: mode, TTL: ttl}
			}
			leased := put("/a/new", data)
			leased.Lease = lease
			return []sdk.Op{
				create("/a/new", data), as(sdk.OpCreate2, sdk.ModeEphemeral, 0), as(sdk.OpCreate, sdk.ModeEphemeralSequential, 0),
				as(sdk.OpCreateContainer, sdk.ModeContainer, 0), as(sdk.OpCreateTTL, sdk.ModeTTL, 60_000),
				put("/a/new", data), leased, multiOf(set("/a/spare", ""), create("/a/new", data)),
			}
		}

		limit(3, 0)
		refuses(creates("")...)
		owner.must(multiOf(remove("/a/spare"), create("/a/spare", "")))
		limit(5, 0)
		refuses(put("/a/x/y/z", ""), multiOf(create("/a/x", ""), create("/a/y", ""), create("/a/z", "")))
		owner.must(put("/a/x/y", ""))

		limit(0, c.use("a").Bytes+150)
		longACL := append(sdk.OpenACL(), sdk.ACL{Perms: sdk.PermRead, Identity: sdk.Identity{Scheme: "sasl", ID: long}})
		refuses(creates(long)...)
		refuses(set("/a/spare", long), put("/a/spare", long), create("/a/"+long, ""), put("/a/"+long+"/x", ""),
			sdk.Op{Kind: sdk.OpCreate, Path: "/a/new", ACL: longACL},
			sdk.Op{Kind: sdk.OpSetACL, Path: "/a/spare", ACL: longACL, Version: sdk.AnyVersion},
			multiOf(set("/a/spare", long[:100]), set("/a/x", long[:100])))
		owner.must(set("/a/spare", long[:150]))
		refuses(set("/a/spare", long[:151]))

		limit(1, 1)
		for _, op := range []sdk.Op{
			set("/a/data", long), set("/a/data", "less"), put("/a/data", ""), remove("/a/spare"), deleteTree("/a/x"),
			{Kind: sdk.OpSetACL, Path: "/a/data", ACL: sdk.OpenACL(), Version: sdk.AnyVersion},
		} {
			owner.must(op)
		}
		c.login("b", 0, 0).must(create("/b/new", long))
		if a, b := c.use("a").OverQuota, c.use("b").OverQuota; a != refusals || b != 0 {
			t.Errorf("the spaces count %d and %d refusals, want %d and 0", a, b, refusals)
		}
	})
}
