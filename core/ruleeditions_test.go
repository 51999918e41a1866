package core

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

func TestARuleSeesKeysByItsEdition(t *testing.T) {
	const (
		schema     = `"schema": {"type": "object"}`
		references = `"builtin": "references", "strict": true, "settings": "/etcd/routes /etcd/s"`
		size       = `"builtin": "size", "strict": true, "settings": "/etcd/s - 4"`
	)
	set := func(key, value string) sdk.Op { return onKeys(putKey(key, value)) }
	drop := func(key string) sdk.KeyStep { return deleteKeys(oneKey(key)) }
	null := sdk.Op{Kind: sdk.OpSetData, Path: "/etcd/s/both", Version: sdk.AnyVersion}
	ephemeral := create("/etcd/s/e", "")
	ephemeral.Mode, ephemeral.Data = sdk.ModeEphemeral, nil
	for _, test := range []struct {
		name, rule string
		write      sdk.Op
		refusedIn  string // the editions
	}{
		{"new empty key", schema, set("/new", ""), "2"},
		{"empty key stays empty", schema, set("/s/empty", ""), "2"},
		{"parent becomes an empty key", schema, set("/s/parent", ""), "2"},
		{"empty node outside", schema, create("/plain", ""), ""},
		{"typed", `"builtin": "typed"`, set("/new", ""), "2"},
		{"monotonic", `"builtin": "monotonic"`, set("/new", ""), "2"},
		{"new text", `"cel": "newText != ''"`, set("/new", ""), "2"},
		{"old text", `"cel": "oldText != ''"`, set("/s/empty", "1"), "2"},
		{"old text of a parent", `"cel": "oldText != ''"`, set("/s/parent", "1"), ""},
		{"new parent", `"cel": "name == 'key'"`, set("/new/key", "1"), "1"},
		{"bad name of a parent", `"builtin": "naming"`, set("/Bad_Name/key", "1"), "12"},
		{"good name of a parent", `"builtin": "naming"`, set("/good/key", "1"), ""},
		{"name without a leading slash", `"builtin": "naming"`, set("good/key", "1"), "1"},
		{"ephemeral node with null data", references, ephemeral, "12"},
		{"deleted parent", `"cel": "name == 'key'"`, deleteTree("/etcd/s/parent"), "1"},
		{"first value", `"builtin": "immutable"`, set("/s/parent", "1"), "1"},
		{"second value", `"builtin": "immutable"`, set("/s/empty", "1"), "12"},
		{"first value of a new parent", `"builtin": "immutable"`, onKeys(putKey("/a/b", "1"), putKey("/a", "1")), "1"},
		{"first value is a create", `"cel": "false", "kinds": ["create"]`, set("/s/parent", "1"), "2"},
		{"second value is no create", `"cel": "false", "kinds": ["create"]`, set("/s/both", "1"), ""},
		{"null is a delete", `"cel": "false", "kinds": ["delete"]`, null, "2"},
		{"has a parent", `"cel": "before.has('/etcd/s/parent') || after.has('/etcd/s/parent')"`, set("/new", "1"), "2"},
		{"has an empty key", `"cel": "before.has('/etcd/s/empty') && after.has(path)"`, set("/s/parent", ""), ""},
		{"parent without keys", `"cel": "'/etcd/s/gone' in before.children('/etcd/s')"`, set("/new", "1"), "2"},
		{"last key", `"cel": "'/etcd/s/parent' in after.children('/etcd/s')"`, onKeys(drop("/s/parent/key")), "2"},
		{"key becomes a parent", `"cel": "path in after.children(parent)"`, onKeys(drop("/s/both")), "1"},
		{"reference to a parent", references, set("/routes/r", "parent"), "2"},
		{"reference to an empty key", references, set("/routes/r", "empty"), ""},
		{"room of a parent without keys", size, set("/s/new/key", "1"), "1"},
		{"parent gets a key again", size, onKeys(putKey("/s/gone/key", "1"), putKey("/s/new", "1")), "12"},
	} {
		for _, edition := range []string{"1", "2"} {
			simulate(t, func(t *testing.T) {
				n := openNode(t, Config{ID: "n1"})
				c := openKeys(t, n)
				c.must(onKeys(putKey("/s/empty", ""), putKey("/s/parent/key", "1"), putKey("/s/both", "1"), putKey("/s/both/key", "1")))
				c.must(sdk.Op{Kind: sdk.OpPut, Path: "/etcd/s/gone/too"})
				c.putRule("r", fmt.Sprintf(`{%s, "paths": ["/**"], "edition": %s}`, test.rule, edition))
				m, want := c.pipeline(test.write)[0], strings.Contains(test.refusedIn, edition)
				if (m.Result.Refusal != nil) != want || !want && m.Code != sdk.OK {
					t.Errorf("%s, edition %s: %v, %v", test.name, edition, m.Code, m.Result.Refusal)
				}
				if outdated := n.Rules()[0].Outdated; (outdated != "") != (edition == "1") {
					t.Errorf("%s, edition %s: outdated is %q", test.name, edition, outdated)
				}
			})
		}
	}
}

func TestAParentBecomesAKeyWithALease(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openKeys(t, openNode(t, Config{ID: "n1"}))
		c.putRule("r", `{"builtin": "immutable", "paths": ["/etcd/**"], "edition": 2}`)
		c.must(onKeys(putKey("/a/b", "1")))
		leased := putKey("/a", "1")
		leased.Lease = c.grantLease(time.Hour)
		c.must(onKeys(leased))
	})
}

func TestNullDataDoesNotHideTheACLOfANewKey(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openKeys(t, openNode(t, Config{ID: "n1"}))
		c.must(onKeys(putKey("/a/b", "1")))
		c.putRule("r", `{"builtin": "owner", "paths": ["/etcd/**"], "edition": 2}`)
		null := sdk.Op{Kind: sdk.OpSetData, Path: "/etcd/a", Version: sdk.AnyVersion}
		value := null
		value.Data = []byte("1")
		refusal := c.pipeline(sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{null, value}})[0].Result.Refusal
		if refusal == nil || !strings.Contains(refusal.Reason, "world:anyone") {
			t.Errorf("refusal %v, want one that names the ACL of the parent", refusal)
		}
	})
}

func TestAPatternForgetsTheRootOfKeys(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c := openKeys(t, n)
		c.must(onKeys(putKey("/service/db/config", "1"), putKey("bare/a", "1"), putKey("/both/a", "1")))
		c.must(create("/both", ""))
		c.putRule("r", `{"cel": "new > 0", "paths": ["/a"]}`)
		for pattern, meant := range map[string]string{
			"/service/*/config": "/etcd/service/*/config", "/bare/*": "/etcd/%-/bare/*",
			"/etcd/service/*": "", "/**/config": "", "/both/*": "", "/later/*": "",
		} {
			rule := fmt.Appendf(nil, `{"cel": "new > 0", "paths": [%q]}`, pattern)
			op := sdk.Op{Kind: sdk.OpSetData, Path: "/grove/validators/r", Data: rule, Version: sdk.AnyVersion}
			warnings := c.pipeline(op)[0].Result.Warnings
			weak := n.Rules()[0].Weak
			if want := meant != ""; (len(warnings) > 0) != want || (weak != "") != want || !strings.Contains(weak, meant) {
				t.Errorf("%s: warnings %v, weakness %q", pattern, warnings, weak)
			}
		}
	})
}
