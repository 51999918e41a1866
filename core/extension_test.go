package core

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

func put(path, data string) sdk.Op { return sdk.Op{Kind: sdk.OpPut, Path: path, Data: []byte(data)} }

func deleteTree(path string) sdk.Op { return sdk.Op{Kind: sdk.OpDeleteTree, Path: path} }

func (c *client) grantLease(ttl time.Duration) int64 {
	return c.must(sdk.Op{Kind: sdk.OpGrantLease, TTL: ttl.Milliseconds()}).Result.Attributes.Lease
}

// A rule sees the creates, sets and deletes that result from a put, a deleteTree or a lease.
func TestValidatorsJudgeCompoundWrites(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		c := openClient(t, n, sdk.Login{})
		c.must(put("/app/keep/it", ""))
		c.putRule("keep", `{"cel": "false", "paths": ["/app/keep/*"], "kinds": ["delete"]}`)
		c.putRule("once", `{"cel": "false", "paths": ["/once/*"], "kinds": ["set"]}`)
		c.putRule("parent", `{"cel": "false", "paths": ["/closed"]}`)
		attach := put("/app/keep/it", "")
		attach.Lease = c.grantLease(time.Hour)
		held, stray := put("/app/keep/held", ""), set("/once/a", "")
		held.Lease, stray.Mode = c.grantLease(time.Hour), sdk.ModePersistentSequential
		stolen := held
		stolen.Lease = attach.Lease
		c.putRule("exact", `{"cel": "false", "paths": ["/once/a"], "kinds": ["set"], "order": -1}`)
		multi := func(ops ...sdk.Op) sdk.Op { return sdk.Op{Kind: sdk.OpMulti, Ops: ops} }
		ops := []sdk.Op{
			put("/once/a", ""), put("/once/a", ""), put("/closed/a", ""), deleteTree("/app"), attach,
			multi(put("/x/y/z", ""), put("/once/b", ""), put("/once/b", "")), multi(deleteTree("/once"), put("/once/a", "")),
			held, held, stolen, stray,
		}
		want := []string{"", "exact 0", "parent 0", "keep 0", "keep 0", "once 2", "", "", "", "keep 0", "exact 0"}
		for i, m := range c.pipeline(ops...) {
			got := ""
			if r := m.Result.Refusal; r != nil {
				got = fmt.Sprint(r.Validator, " ", r.Op)
			}
			if got != want[i] || got == "" && m.Code != sdk.OK {
				t.Errorf("write %d: %v, refused by %q, want %q", i, m.Code, got, want[i])
			}
		}
		for _, op := range []sdk.Op{
			put(admit.RulesRoot+"/keep", "{}"), deleteTree(sdk.GroveRoot), put(sdk.LeasesRoot+"/1", ""),
			{Kind: sdk.OpPut, Path: "/a", Version: 7}, {Kind: sdk.OpPut, Path: "/a", TTL: 500}, {Kind: sdk.OpDeleteTree, Path: "/x", Version: 7},
		} {
			if m := c.ask(op); m.Code != sdk.CodeBadArguments {
				t.Errorf("%v %s: %v", op.Kind, op.Path, m.Code)
			}
		}
	})
}

// Many clients put one new node at once, and a rule allows no sets. Only the first put is a create.
func TestRacingPutsAreJudgedAsTheyAreApplied(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		first := openClient(t, n, sdk.Login{})
		first.putRule("once", `{"cel": "false", "paths": ["/once/*"], "kinds": ["set"]}`)
		var ops []sdk.Op
		for i := range 20 {
			ops = append(ops, put(fmt.Sprint("/once/", i), ""))
		}
		var writers sync.WaitGroup
		for range 8 {
			writer := openClient(t, n, sdk.Login{})
			writers.Go(func() { writer.pipeline(slices.Clone(ops)...) })
		}
		writers.Wait()
		for _, op := range ops {
			if version := first.must(get(op.Path)).Result.Stat.Version; version != 0 {
				t.Errorf("%s was set %d times", op.Path, version)
			}
		}
	})
}

// Leases and nodes with a time to live do not wait for the sweep of the containers.
func TestLeaseEndsWithoutItsSession(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Sweep: time.Hour})
		awaitLevel(t, n)
		c := openClient(t, n, sdk.Login{})
		c.must(createTTL("/timed", time.Millisecond))
		op := sdk.Op{Kind: sdk.OpPut, Path: "/locks/a", Parents: sdk.ModeContainer}
		for op.Lease == 0 || c.ask(op).Code == sdk.CodeNoLease { // a starved test may miss its lease
			op.Lease = c.grantLease(time.Second)
		}
		c.must(sdk.Op{Kind: sdk.OpCloseSession})
		c = openClient(t, n, sdk.Login{})
		for _, path := range []string{"/timed", "/locks/a", sdk.LeasesRoot} {
			await(t, path+" is deleted", func() bool { return c.ask(get(path)).Code == sdk.CodeNoNode })
		}
		c.must(get("/locks"))
	})
}

func TestFeedAndSnapshotForAnIdentity(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := Config{ID: "n1", Dir: t.TempDir()}
		n := openNode(t, cfg)
		awaitLevel(t, n)
		ann, ben := sdk.Identity{Scheme: "digest", ID: "ann:a"}, sdk.Identity{Scheme: "digest", ID: "ben:b"}
		only := func(who sdk.Identity) []sdk.ACL { return []sdk.ACL{{Perms: sdk.PermAll, Identity: who}} }
		c := openClient(t, n, sdk.Login{Identities: []sdk.Identity{sdk.Super}})
		for _, op := range []sdk.Op{
			{Kind: sdk.OpMulti, Ops: []sdk.Op{{Kind: sdk.OpPut, Path: "/ann", ACL: only(ann)}, {Kind: sdk.OpPut, Path: "/ben", ACL: only(ben)}}},
			put("/ben/gone", ""), remove("/ben/gone"),
			put("/ann/given", ""), {Kind: sdk.OpSetACL, Path: "/ann/given", ACL: only(ben), Version: -1}, put("/ann/given", ""),
			{Kind: sdk.OpPut, Path: "/ann/open", ACL: sdk.OpenACL()}, {Kind: sdk.OpSetACL, Path: "/ann/open", ACL: only(ann), Version: -1}, put("/end", ""),
		} {
			c.must(op)
		}
		follow := func(who ...sdk.Identity) (told []string, err error) {
			feed, err := n.FollowAs(t.Context(), who, sdk.Following{})
			for got := make([]sdk.Transaction, 1); err == nil && !slices.Contains(told, "created /end"); {
				if _, err = feed.Next(within(t), got); err == nil {
					for _, c := range got[0].Changes {
						if !sdk.Below(c.Path, sdk.ZooKeeperRoot) {
							told = append(told, c.Kind.String()+" "+c.Path)
						}
					}
				}
			}
			return told, err
		}
		for _, test := range []struct {
			who         []sdk.Identity
			feed, nodes string
		}{
			{nil, "acl /ann/open, created /end", "/ /end"},
			{[]sdk.Identity{ann}, "created /ann, acl /ann/given, created /ann/open, acl /ann/open, created /end", "/ /ann /ann/open /end"},
			{[]sdk.Identity{ben}, "created /ben, created /ben/gone, deleted /ben/gone, acl /ann/given, changed /ann/given, acl /ann/open, created /end", "/ /ann/given /ben /end"},
		} {
			if told, err := follow(test.who...); err != nil || strings.Join(told, ", ") != test.feed {
				t.Errorf("%v is told %q, %v", test.who, told, err)
			}
			snapshot, err := n.SnapshotAs(t.Context(), test.who, "/")
			if err != nil {
				t.Fatal(err)
			}
			nodes, paths := make([]sdk.Change, 100), []string(nil)
			count, _ := snapshot.Next(t.Context(), nodes)
			for _, node := range nodes[:count] {
				if !sdk.Below(node.Path, sdk.ZooKeeperRoot) {
					paths = append(paths, node.Path)
				}
			}
			if snapshot.Close(); strings.Join(paths, " ") != test.nodes {
				t.Errorf("%v is shown %q", test.who, paths)
			}
		}
		if err := (machine{n}).Restore(bytes.NewReader(capture(t, n))); err != nil {
			t.Fatal(err)
		}
		if told, err := follow(ben); !errors.Is(err, sdk.ErrCompacted) || !slices.Equal(told, []string{"created /ben"}) {
			t.Errorf("without the ACL of a deleted node, ben is told %q, %v", told, err)
		}
	})
}

// A put with a lease comes with a delete that happens later. Only a strict rule knows that the node stays until then.
func TestALeaseGetsAroundNoStrictRule(t *testing.T) {
	for _, strict := range []bool{false, true} {
		simulate(t, func(t *testing.T) {
			n := openNode(t, Config{ID: "n1"})
			awaitLevel(t, n)
			c := openClient(t, n, sdk.Login{})
			for _, path := range []string{"/services/web", "/services/idle", "/routes/r", "/group/a"} {
				c.must(put(path, "web"))
			}
			c.putRule("routes", fmt.Sprintf(`{"builtin": "references", "paths": ["/routes/*", "/services/*"], "strict": %v}`, strict))
			c.putRule("group", fmt.Sprintf(`{"builtin": "size", "paths": ["/group/*"], "settings": "/group - 1", "strict": %v}`, strict))
			leased := func(path, data string) sdk.Op {
				return sdk.Op{Kind: sdk.OpPut, Path: path, Data: []byte(data), Lease: c.grantLease(time.Hour)}
			}
			c.must(leased("/routes/r", "web"))
			for i, op := range []sdk.Op{leased("/routes/r", "none"), leased("/services/idle", ""), multiOf(leased("/group/a", ""), put("/group/b", ""))} {
				if m := c.pipeline(op)[0]; (m.Result.Refusal != nil) != strict || !strict && m.Code != sdk.OK {
					t.Errorf("strict %v, write %d: %v, %v", strict, i, m.Code, m.Result.Refusal)
				}
			}
			if strict {
				c.must(multiOf(put("/group/b", ""), deleteTree("/group/a")))
			}
		})
	}
}
