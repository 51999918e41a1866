package core

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/sdk"
)

// portRule returns a rule that fills in the port, with more keys.
func portRule(pattern, more string) string {
	return `{"paths":["` + pattern + `"],"defaults":true,"schema":{"required":["port"],"properties":{"port":{"default":80}}}` + more + `}`
}

func (c *client) mustPutRule(name, rule string) {
	c.t.Helper()
	if m := c.putRule(name, rule); m.Code != sdk.OK {
		c.t.Fatalf("rule %s: %v, %v", name, m.Code, m.Result.Refusal)
	}
}

// enforceWith is enforce with more keys of the rule.
func (c *client) enforceWith(path, reads, keys string) {
	c.t.Helper()
	c.enforce(path, reads)
	rule := string(c.must(get(admit.RulesRoot + "/judge")).Result.Data)
	c.mustPutRule("judge", "{"+keys+","+rule[1:])
}

func (c *client) stores(path, want string) {
	c.t.Helper()
	if got := string(c.must(get(path)).Result.Data); got != want {
		c.t.Errorf("%s has %s, want %s", path, got, want)
	}
}

func (c *client) isRefusedWith(op sdk.Op, reason string) {
	c.t.Helper()
	if m := c.ask(op); m.Result.Refusal == nil || !strings.Contains(m.Result.Refusal.Reason, reason) {
		c.t.Errorf("%v %s: %v, %v; want a refusal with %q", op.Kind, op.Path, m.Code, m.Result.Refusal, reason)
	}
}

func TestDefaultsReachEveryKindOfWriteBeforeAnyRuleJudges(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cluster := openCluster(t, nil)
		c := openKeys(t, cluster.nodes[0])
		c.mustPutRule("first", `{"paths":["/**"],"order":-1,"cel":"new.port > 0"}`)
		c.mustPutRule("port", portRule("/**", ""))
		c.must(create("/a", `{"n":1}`))
		c.must(create("/whole", "{ \"port\":1.0e1 }\n"))
		c.must(create("/empty", ""))
		c.must(sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{
			{Kind: sdk.OpPut, Path: "/deep/er/b", Data: []byte(`{"n":2}`)}, {Kind: sdk.OpCheck, Path: "/a"}, create("/yaml", "n: 3 # three\n"),
		}})
		c.must(sdk.Op{Kind: sdk.OpPut, Path: "/a", Data: []byte(`{"n":4}`)})
		nested := sdk.KeyStep{Kind: sdk.KeyNested, Txn: ifModified("/k", 7, putKey("/k", `{"n":5}`), putKey("/k", `{"n":6}`)).Keys}
		if m := c.must(onKeys(nested, getKeys(oneKey("/k")))); string(m.Result.Keys.Steps[1].Keys[0].Data) != `{"n":6,"port":80}` {
			t.Errorf("the transaction reads %s", m.Result.Keys.Steps[1].Keys[0].Data)
		}
		cluster.agree()
		other := openClient(t, cluster.nodes[1], sdk.Login{})
		for path, want := range map[string]string{
			"/a": `{"n":4,"port":80}`, "/whole": "{ \"port\":1.0e1 }\n", "/empty": "", "/deep/er": "", "/deep/er/b": `{"n":2,"port":80}`,
			"/yaml": "n: 3 # three\nport: 80\n", "/etcd/k": `{"n":6,"port":80}`,
		} {
			other.stores(path, want)
		}
	})
}

func TestAWriteThatIsJudgedAgainStartsFromTheClientsData(t *testing.T) {
	for name, write := range map[string]sdk.Op{
		"set": set("/etcd/k", "data"), "put": {Kind: sdk.OpPut, Path: "/etcd/k", Data: []byte("data")}, "keys": onKeys(putKey("/k", "data")),
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				var other *client
				round := 0
				n := openNode(t, Config{ID: "n1", Engine: judge(func(w sdk.Write) error {
					suffix := string(w.Tree.Get("/suffix").Data)
					if w.Filling {
						w.Fill(0, []byte(string(w.Ops[0].Data)+suffix))
						return &sdk.Rejection{Reason: "this verdict does not count"}
					}
					if w.Warn(0, "saw "+string(w.Ops[0].Data)); round < 3 {
						round++
						other.must(set("/suffix", fmt.Sprint("-", round)))
					}
					return nil
				})})
				c := openKeys(t, n)
				other = openClient(t, n, sdk.Login{})
				c.must(create("/suffix", "-0"))
				c.must(onKeys(putKey("/k", "old")))
				c.enforceWith("/etcd/k", "tree", `"defaults":true`)
				checkWarnings(t, c.must(write), "judge 0 /etcd/k: saw data-3")
				c.stores("/etcd/k", "data-3")
				if rule := n.Rules()[0]; rule.Warned != 1 || rule.Calls != 4 || len(n.Denials()) != 1 {
					t.Errorf("%d calls gave %d warnings, and the list %v", rule.Calls, rule.Warned, n.Denials())
				}
			})
		})
	}
}

func TestLimitsAndQuotasCountTheDefaults(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", MaxData: 1000})
		awaitLevel(t, n)
		c := openClient(t, n, sdk.Login{})
		c.setQuota("byteHardLimit=100")
		c.mustPutRule("r", `{"paths":["/**"],"defaults":true,"schema":{"properties":{"text":{"default":"`+strings.Repeat("x", 500)+`"}}}}`)
		c.isRefusedWith(create("/large", `{"a":"`+strings.Repeat("a", 600)+`"}`), "with the defaults of its rules it has 1")
		c.must(create("/team/whole", `{"text":""}`))
		if code := c.outcome(create("/team/a", "{}")); code != sdk.CodeQuotaExceeded {
			t.Errorf("beyond the quota: %v", code)
		}
	})
}

func TestWhatCannotBeFilledIsRefused(t *testing.T) {
	simulate(t, func(t *testing.T) {
		data := []byte("filled")
		n := openNode(t, Config{ID: "n1", Engine: judge(func(w sdk.Write) error {
			for i := range w.Ops {
				w.Fill(i, data)
			}
			return nil
		})})
		c := openKeys(t, n)
		c.must(onKeys(putKey("/old", "old")))
		c.enforceWith("/**", "none", `"defaults":true,"on_error":"allow"`)
		c.isRefusedWith(sdk.Op{Kind: sdk.OpPut, Path: "/a/b", Data: data}, "/a: a rule fills in the data of this parent")
		c.isRefusedWith(onKeys(putKey("/a/b", "x")), "create the parent first")
		c.isRefusedWith(onKeys(sdk.KeyStep{Kind: sdk.KeyPut, Span: oneKey("/old"), KeepData: true}), "put the value itself")
		c.isRefusedWith(deleteOf("/etcd/old"), "only a create or a set")
		data = nil
		c.isRefusedWith(create("/a", "x"), "cannot empty it")
		data = make([]byte, 2<<20)
		c.isRefusedWith(create("/a", "x"), "more than 1 MiB")
	})
}

func TestARuleFillsInOnlyWhatItsAuthorMayWrite(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.root.must(create("/grove", ""))
		w.root.must(create(admit.RulesRoot, ""))
		alice := openClient(t, w.node, sdk.Login{Identities: []sdk.Identity{{Scheme: "digest", ID: "alice:hash"}}})
		hers := create("/n", "{}")
		hers.ACL = []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Anyone}, {Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "auth"}}}
		w.as("").mustPutRule("r", portRule("/n", ""))
		alice.isRefusedWith(hers, "its author may not write")
		alice.mustPutRule("r", portRule("/n", ""))
		alice.must(hers)
		w.as("").mustPutRule("r", portRule("/n", ""))
		alice.isRefusedWith(set("/n", "{}"), "its author may not write")
		alice.must(set("/n", `{"port":1}`))

		ruby := w.as("ruby")
		w.as("olga").mustPutRule("all", portRule("/apps/**", ""))
		ruby.isRefusedWith(create("/apps/red/a", "{}"), "its author may not write")
		w.as("ada").mustPutRule("all", portRule("/apps/blue/**", ""))
		ruby.must(create(admit.RulesRoot+"/red:r", portRule("/apps/red/**", "")))
		ruby.must(create("/apps/red/a", "{}"))
		w.as("bill").must(create("/apps/blue/a", "{}"))
		w.root.stores("/apps/red/a", `{"port":80}`)
		w.root.stores("/apps/blue/a", `{"port":80}`)
	})
}

func TestARuleInModeAuditJudgesWithItsDefaultsAndStoresNone(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		c := openClient(t, n, sdk.Login{})
		c.mustPutRule("r", portRule("/*", `,"mode":"audit"`))
		c.must(create("/a", "{}"))
		if c.stores("/a", "{}"); len(n.Denials()) > 0 {
			t.Errorf("the audit lists %v", n.Denials())
		}
	})
}

// importing is a module with one import.
type importing struct {
	judge
	name *string
}

func (i importing) Load(context.Context, sdk.Module) (sdk.Validator, error) { return i, nil }
func (i importing) Imports(name string) bool                                { return name == *i.name }

func TestWarningsDefaultsAndTheirImportsNeedLevel4(t *testing.T) {
	simulate(t, func(t *testing.T) {
		imported := "get"
		n := openNode(t, Config{ID: "n1", Engine: importing{judge(growing), &imported}})
		awaitLevel(t, n)
		n.store.Update(func(m *fsm.Machine) { m.Level = 3 })
		c := openClient(t, n, sdk.Login{})
		c.enforce("/n", "old")
		const path = admit.RulesRoot + "/judge"
		module := string(c.must(get(path)).Result.Data)
		c.isRefusedWith(set(path, portRule("/n", "")), "needs feature level 4")
		c.isRefusedWith(set(path, `{"mode":"warn",`+module[1:]), "needs feature level 4")
		for _, imported = range []string{"warn", "params", "get_after", "children_after", "fill"} {
			c.isRefusedWith(set(path, module), "needs feature level 4, because its module calls "+imported)
		}
		n.store.Update(func(m *fsm.Machine) { m.Level = 4 })
		c.isRefusedWith(set(path, module), "add --defaults")
		imported = "warn"
		c.isRefusedWith(set(path, `{"defaults":true,`+module[1:]), "never calls fill")
		c.isRefusedWith(set(path, `{"params":"/p",`+module[1:]), "never calls params")
		c.must(set(path, module))
	})
}
