package core

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/replica/simnet"
	"github.com/grove-coordination/grove/sdk"
)

const weightsRule = `{"paths": ["/etcd/split/*"], "checks": [{
	"cel": "after.children(parent).map(p, after.data(p)).sum() == 100",
	"message": "the sum is {{ after.children(parent).map(p, after.data(p)).sum() }}"}]}`

func inOneMulti(ops ...sdk.Op) sdk.Op { return sdk.Op{Kind: sdk.OpMulti, Ops: ops} }

func deleteAny(path string) sdk.Op {
	return sdk.Op{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion}
}

// expectReason checks that a write is refused with a reason that has a part, or accepted if that is "".
func (c *client) expectReason(op sdk.Op, part string) {
	c.t.Helper()
	m := c.ask(op)
	if refusal := m.Result.Refusal; part == "" && (m.Code != sdk.OK || refusal != nil) || part != "" && (refusal == nil || !strings.Contains(refusal.Reason, part)) {
		c.t.Errorf("%v %s: got %v, %v, want %q", op.Kind, op.Path, m.Code, refusal, part)
	}
}

func TestAnExpressionJudgesTheStateAfterTheWrite(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openKeys(t, openNode(t, Config{ID: "n1"}))
		c.putRule("weights", weightsRule)
		const a, b = "/etcd/split/a", "/etcd/split/b"
		numbered := create("/etcd/split/n", "10")
		numbered.Mode = sdk.ModePersistentSequential
		leased := sdk.Op{Kind: sdk.OpPut, Path: a, Data: []byte("500"), Lease: c.grantLease(time.Hour)}

		c.expectReason(onKeys(putKey("/split/a", "60")), "the sum is 60")
		c.expectReason(onKeys(putKey("/split/a", "60"), putKey("/split/b", "40")), "")
		c.expectReason(set(a, "70"), "the sum is 110")
		c.expectReason(inOneMulti(set(a, "1"), set(b, "30"), set(a, "70")), "")
		c.expectReason(deleteAny(b), "the sum is 70")
		c.expectReason(onKeys(deleteKeys(oneKey("/split/a"))), "the sum is 30")
		c.expectReason(sdk.Op{Kind: sdk.OpDeleteTree, Path: "/etcd/split"}, "the sum is 0")
		c.expectReason(leased, "the sum is 530") // the node stays until the lease ends
		c.expectReason(inOneMulti(deleteAny(b), create(b, "31")), "the sum is 101")
		c.expectReason(inOneMulti(numbered, numbered), "the sum is 120")
		c.expectReason(inOneMulti(numbered, numbered, set(a, "50")), "")
		c.expectReason(onKeys(deleteKeys(oneKey("/split/b")), putKey("/split/a", "80")), "")

		// Neither a sequential node below a deleted parent stays, nor does a value vanish that the write puts again.
		wipe, empty := sdk.Op{Kind: sdk.OpDeleteTree, Path: "/etcd/split"}, sdk.Op{Kind: sdk.OpPut, Path: a}
		lost := numbered
		lost.Path = "/etcd/split/m"
		c.expectReason(inOneMulti(lost, wipe, create("/etcd/split", ""), create(a, "90")), "the sum is 90")
		c.expectReason(inOneMulti(lost, sdk.Op{Kind: sdk.OpPut, Path: "/etcd/split"}), "the sum is 110") // the parent stays
		c.expectReason(inOneMulti(empty, set(a, "500"), create(b, "80")), "the sum is 600")
		c.expectReason(inOneMulti(set(a, "500"), empty), "the sum is 20")

		// The rule does not match the set, which may change the node that the create makes.
		c.putRule("weights", strings.Replace(weightsRule, "{", `{"kinds": ["create", "delete"],`, 1))
		c.expectReason(inOneMulti(set(a, "70"), numbered), "")
		c.expectReason(inOneMulti(set(a, "60"), numbered, set("/etcd/split/n0000000099", "9")), "use two transactions")
	})
}

// Writers on all members move weight between children by what they have read, without versions. Half of them use
// transactions on keys. Each write is right alone, and many are wrong after another one.
func TestWeightsAddUpAtEveryZxid(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		first := openKeys(t, c.nodes[0])
		// Writes to different children can break only the second check together.
		first.putRule("weights", strings.Replace(weightsRule, `"}]}`, `"}, {"cel": "size(after.children(parent)) <= 3"}]}`, 1))
		first.must(onKeys(putKey("/split/0", "50"), putKey("/split/1", "50")))
		var writers sync.WaitGroup
		for i := range 6 {
			writer, random := openClient(t, c.nodes[i%3], sdk.Login{}), rand.New(rand.NewPCG(uint64(i), 1))
			writer.must(sdk.Op{Kind: sdk.OpSync, Path: "/"})
			writers.Go(func() {
				for range 60 {
					m := writer.ask(writer.moveWeight(random, i%2 == 0))
					if m.Code == sdk.CodeOperationTimeout {
						t.Error("a write did not get its turn")
					}
				}
			})
		}
		writers.Wait()
		first.must(create("/end", ""))
		c.agree()
		weights, writes := map[string]int{}, 0
		c.replay(func(change sdk.Change) {
			if strings.HasPrefix(change.Path, "/etcd/split/") {
				delete(weights, change.Path)
				if writes++; change.Kind != sdk.Deleted {
					weights[change.Path] = atoi(change.Data)
				}
			}
		}, func(zxid int64) {
			sum := 0
			for _, weight := range weights {
				sum += weight
			}
			if writes > 0 && sum != 100 || len(weights) > 3 {
				t.Fatalf("zxid %#x: the weights are %v", zxid, weights)
			}
		})
		if writes < 20 {
			t.Errorf("only %d nodes were changed", writes)
		}
	})
}

// moveWeight returns a write that moves some or all weight from one child to another, which it may have to create.
func (c *client) moveWeight(random *rand.Rand, withKeys bool) sdk.Op {
	names := random.Perm(4)
	from, to := fmt.Sprint("/split/", names[0]), fmt.Sprint("/split/", names[1])
	weight := func(m sdk.Message) int { return atoi(append([]byte("0"), m.Result.Data...)) }
	has, target := weight(c.ask(get("/etcd"+from))), c.ask(get("/etcd"+to))
	moved := min(has, 1+random.IntN(90))
	rest, sum := fmt.Sprint(has-moved), fmt.Sprint(weight(target)+moved)
	multi, keys := inOneMulti(set("/etcd"+from, rest), set("/etcd"+to, sum)), onKeys(putKey(from, rest), putKey(to, sum))
	if moved == has {
		multi.Ops[0], keys.Keys.Then[0] = deleteAny("/etcd"+from), deleteKeys(oneKey(from))
	}
	if target.Code == sdk.CodeNoNode {
		multi.Ops[1] = create("/etcd"+to, sum)
	}
	if withKeys {
		return keys
	}
	return multi
}

func TestParametersComeFromTheNodeOfEachTeam(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		login := []sdk.Identity{{Scheme: "digest", ID: "alice:hash"}}
		alice, stranger := openClient(t, n, sdk.Login{Identities: login}), openClient(t, n, sdk.Login{})
		secret := create("/limits/c", "4711")
		secret.ACL = []sdk.ACL{{Perms: sdk.PermAll, Identity: login[0]}}
		alice.must(inOneMulti(create("/teams", ""), create("/limits", ""), create("/limits/a", "3"), create("/limits/b", "9"), secret))
		const rule = `{"paths": ["/teams/**"], "params": "/limits/{2}", "checks": [{"cel": "new <= params", "message": "at most {{ params }}"}]}`
		alice.putRule("r", rule)

		stranger.expectReason(inOneMulti(create("/teams/b", "5"), create("/teams/a", "5")), "/teams/a: at most 3")
		stranger.expectReason(create("/teams/d", "1"), "/limits/d has no parameters")
		stranger.expectReason(set("/teams", "1"), "/limits/{2} has no parameters")
		if replies := stranger.pipeline(set("/limits/a", "5"), create("/teams/a", "5")); replies[1].Code != sdk.OK {
			t.Errorf("the rule does not see the session's earlier write: %v", replies[1].Result.Refusal)
		}

		alice.expectReason(create("/teams/c", "9999"), "at most 4711")
		stranger.expectReason(create("/teams/c", "9999"), "(hidden: the rule has read a node whose ACL")
		if list := fmt.Sprint(n.ClusterDenials(within(t), nil)); strings.Contains(list, "4711") {
			t.Errorf("a stranger sees %s", list)
		}
		bob := []sdk.Identity{{Scheme: "digest", ID: "bob:hash"}}
		openClient(t, n, sdk.Login{Identities: bob}).expectReason(create("/teams/c", "9999"), "(hidden: ")
		if list := fmt.Sprint(n.ClusterDenials(within(t), bob)); strings.Contains(list, "4711") {
			t.Errorf("the writer sees %s", list)
		}
		stranger.putRule("r", rule)
		alice.expectReason(create("/teams/c", "1"), "/limits/c: the rule cannot check this, because its author may not read")

		// Nor does the author see private data that the same multi writes elsewhere.
		stranger.putRule("r", `{"paths": ["/teams/*"], "checks": [{"cel": "after.text('/limits/e') == ''", "message": "{{ after.text('/limits/e') }}"}]}`)
		secret.Path = "/limits/e"
		alice.expectReason(inOneMulti(secret, set("/teams/a", "1")), "its author may not read")
		secret.Data = nil
		alice.expectReason(inOneMulti(secret, set("/limits/e", "4711"), set("/teams/a", "1")), "its author may not read")
	})
}

func TestAReasonDoesNotQuoteAKeptValueToWhoeverMayOnlyWrite(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		login := []sdk.Identity{{Scheme: "digest", ID: "alice:hash"}}
		stranger, alice := openKeys(t, n), openClient(t, n, sdk.Login{Identities: login})
		for _, secret := range []sdk.Op{create("/etcd/judged", "4711"), create("/etcd/other", "4711")} {
			secret.ACL = []sdk.ACL{{Perms: sdk.PermAll, Identity: login[0]}, {Perms: sdk.PermWrite, Identity: sdk.Anyone}}
			alice.must(secret)
		}
		alice.mustPutRule("r", `{"paths": ["/etcd/judged"], "checks": [{"cel": "new < 10", "message": "it is {{ new }}"}]}`)
		keep := func(key string) sdk.KeyStep { return sdk.KeyStep{Kind: sdk.KeyPut, Span: oneKey(key), KeepData: true} }
		alice.expectReason(onKeys(keep("/judged")), "it is 4711")
		stranger.expectReason(onKeys(keep("/judged")), "you may not read")
		stranger.expectReason(onKeys(keep("/other"), putKey("/judged", "1")), "")
	})
}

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

func TestImportsOfAModuleMustFitItsRule(t *testing.T) {
	simulate(t, func(t *testing.T) {
		imported := "get"
		n := openNode(t, Config{ID: "n1", Engine: importing{judge(growing), &imported}})
		c := openClient(t, n, sdk.Login{})
		c.enforce("/n", "old")
		const path = admit.RulesRoot + "/judge"
		module := string(c.must(get(path)).Result.Data)
		imported = "fill"
		c.isRefusedWith(set(path, module), "add --defaults")
		imported = "warn"
		c.isRefusedWith(set(path, `{"defaults":true,`+module[1:]), "never calls fill")
		c.isRefusedWith(set(path, `{"params":"/p",`+module[1:]), "never calls params")
		c.must(set(path, module))
	})
}

func checkWarnings(t *testing.T, reply sdk.Message, want ...string) {
	t.Helper()
	var got []string
	for _, w := range reply.Result.Warnings {
		got = append(got, fmt.Sprintf("%s %d %s: %s", w.Validator, w.Op, w.Path, w.Reason))
	}
	if !slices.Equal(got, want) {
		t.Errorf("the warnings are %q, want %q", got, want)
	}
}

func TestOnlyAWriteThatSucceedsGetsItsWarnings(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		c := openClient(t, n, sdk.Login{})
		c.mustPutRule("a", `{"paths":["/**"],"mode":"warn","cel":"!newText.startsWith('old')","message":"outdated"}`)
		c.mustPutRule("b", `{"paths":["/**"],"cel":"newText != 'old and bad'"}`)
		checkWarnings(t, c.must(create("/n", "old")), "a 0 /n: /n: outdated")
		c.must(sdk.Op{Kind: sdk.OpSync, Path: "/"})
		c.stores("/chroot"+sdk.WarningsPath, `[{"validator":"a","reason":"/n: outdated","op":0,"path":"/n"}]`)
		if code := openClient(t, n, sdk.Login{}).outcome(get(sdk.WarningsPath)); code != sdk.CodeNoNode {
			t.Errorf("another session reads the warnings: %v", code)
		}

		checkWarnings(t, c.ask(create("/n", "old")))
		if code := c.outcome(get(sdk.WarningsPath)); code != sdk.CodeNoNode {
			t.Errorf("the warnings outlast the next write: %v", code)
		}
		checkWarnings(t, c.ask(set("/n", "old and bad")))
		checkWarnings(t, c.ask(sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{set("/n", "old"), set("/missing", "")}}))
		put := sdk.Op{Kind: sdk.OpPut, Path: "/x/y/z", Data: []byte("old")}
		checkWarnings(t, c.must(sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{set("/n", "new"), put}}), "a 1 /x/y/z: /x/y/z: outdated")
		if rule, first := n.Rules()[0], n.Denials()[0]; rule.Warned != 2 || rule.Denied != 0 || first.Reason != "warning: /n: outdated" {
			t.Errorf("the rule has warned of %d and refused %d writes; the list begins with %q", rule.Warned, rule.Denied, first.Reason)
		}
	})
}

func TestATransactionThatLosesItsRaceGetsNoWarning(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var rival *client
		n := openNode(t, Config{ID: "n1", Engine: judge(func(w sdk.Write) error {
			if string(w.Ops[0].Data) == "late" {
				rival.must(onKeys(putKey("/lock", "taken")))
			}
			for i := range 2 * sdk.MaxWarnings {
				w.Warn(0, fmt.Sprint(i, "\n", strings.Repeat("x", 1000)))
			}
			return nil
		})})
		c := openKeys(t, n)
		rival = openClient(t, n, sdk.Login{})
		c.enforce("/etcd/k", "none")
		if got := c.must(onKeys(putKey("/k", "first"))).Result.Warnings; len(got) != sdk.MaxWarnings || got[0].Reason != "0 "+strings.Repeat("x", 510) {
			t.Errorf("the first put gets %v", got)
		}
		checkWarnings(t, c.must(ifModified("/lock", 0, putKey("/k", "late"), getKeys(oneKey("/k")))))
		if warned := n.Rules()[0].Warned; warned != 1 {
			t.Errorf("%d writes count as warned", warned)
		}
	})
}

func TestAWarningIsHiddenLikeAReason(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeamsWith(t, judge(func(w sdk.Write) error {
			w.Warn(0, "blue has "+string(w.Tree.Get("/apps/blue/secret").Data))
			return nil
		}))
		w.as("bill").must(create("/apps/blue/secret", "4711"))
		w.root.enforce("/apps/*/n", "tree")
		ruby := w.as("ruby")
		checkWarnings(t, w.as("bill").must(create("/apps/blue/n", "")), "judge 0 /apps/blue/n: blue has 4711")
		if got := ruby.must(create("/apps/red/n", "")).Result.Warnings; len(got) != 1 || !strings.HasPrefix(got[0].Reason, "(hidden") {
			t.Errorf("a writer without a role there gets %v", got)
		}
		if list := fmt.Sprint(w.node.ClusterDenials(within(t), nil)); strings.Contains(list, "has 4711") {
			t.Errorf("a stranger sees %s", list)
		}

		// An ACL hides parameters.
		w.root.must(sdk.Op{Kind: sdk.OpCreate, Path: "/limits", Data: []byte("4711"), ACL: private})
		w.root.must(create(admit.RulesRoot+"/p", `{"paths":["/apps/red/p"],"params":"/limits","checks":[{"cel":"false","message":"{{ params }}","warn":true}]}`))
		if got := ruby.must(create("/apps/red/p", "1")).Result.Warnings; len(got) != 1 || !strings.HasPrefix(got[0].Reason, "(hidden") {
			t.Errorf("a writer that may not read the parameters gets %v", got)
		}
	})
}

func TestWhatOnlyAWarningReadsRefusesNoWrite(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		login := []sdk.Identity{{Scheme: "digest", ID: "alice:hash"}}
		alice, author := openClient(t, n, sdk.Login{Identities: login}), openClient(t, n, sdk.Login{})
		secret := create("/limits/closed", "3")
		secret.ACL = []sdk.ACL{{Perms: sdk.PermAll, Identity: login[0]}}
		alice.must(inOneMulti(create("/teams", ""), create("/limits", ""), create("/limits/open", "3"), secret))
		warns := func(op sdk.Op, want string) {
			t.Helper()
			if got := alice.ask(op).Result; got.Refusal != nil || !strings.Contains(fmt.Sprint(got.Warnings), want) {
				t.Errorf("%v, with the warnings %v; want %q", got.Refusal, got.Warnings, want)
			}
		}
		const onTeams = `{"paths": ["/teams/*"], `
		author.mustPutRule("r", onTeams+`"params": "/limits/{2}", "checks": [{"cel": "new > 0"}, {"warn": true, "cel": "new <= params"}]}`)
		warns(create("/teams/open", "5"), "must satisfy new <= params")
		warns(create("/teams/closed", "5"), "its author may not read")
		alice.expectReason(set("/teams/closed", "0"), "must satisfy new > 0")

		author.mustPutRule("r", onTeams+`"schema": {"type": "integer"}, "checks": [{"warn": true, "cel": "new > old"}]}`)
		warns(set("/teams/open", "4"), "must satisfy new > old")
		sequential := create("/teams/n", "1")
		sequential.Mode = sdk.ModePersistentSequential
		warns(inOneMulti(sequential, create("/teams/n9999999999", "1")), "use two transactions")

		alice.must(create("/limits/own", `"digest:alice:hash"`))
		author.mustPutRule("r", onTeams+`"params": "/limits/own", "checks": [{"cel": "caller != []"}, {"warn": true, "cel": "params in caller"}]}`)
		checkWarnings(t, alice.must(set("/teams/open", "1")))
	})
}

func TestARuleSkipsThePathsThatItExcludes(t *testing.T) {
	const rule = `{"cel": "false", "edition": 2, "paths": ["/app/**", "/etcd/app/**"],
		"exclude": ["/app/marker", "/app/locks/**", "/app/lock-*", "/app/job-", "/app/job-*7", "/etcd/app/leader/**"]}`
	sequential := func(path string) sdk.Op {
		op := create(path, "x")
		op.Mode = sdk.ModeEphemeralSequential
		return op
	}
	for _, test := range []struct {
		name    string
		write   sdk.Op
		refused bool
	}{
		{"data", create("/app/data", "x"), true},
		{"marker", sdk.Op{Kind: sdk.OpSetData, Path: "/app/marker", Data: []byte("y"), Version: sdk.AnyVersion}, false},
		{"child of the marker", create("/app/marker/new", "x"), true},
		{"lock", sequential("/app/lock-"), false},
		{"lock in a subtree", sequential("/app/locks/"), false},
		{"only some numbers are excluded", sequential("/app/job-"), true},
		{"excluded subtree", deleteTree("/app/locks"), false},
		{"subtree with an excluded root", deleteTree("/app/marker"), true},
		{"excluded key", onKeys(putKey("/app/leader/a", "x")), false},
		{"both kinds of keys", onKeys(putKey("/app/leader/a", "x"), putKey("/app/config", "x")), true},
	} {
		simulate(t, func(t *testing.T) {
			c := openKeys(t, openNode(t, Config{ID: "n1"}))
			for _, path := range []string{"/app", "/app/marker", "/app/marker/child", "/app/locks", "/app/locks/a"} {
				c.must(create(path, "x"))
			}
			c.putRule("r", rule)
			m := c.pipeline(test.write)[0]
			if (m.Result.Refusal != nil) != test.refused || !test.refused && m.Code != sdk.OK {
				t.Errorf("%s: %v, %v", test.name, m.Code, m.Result.Refusal)
			}
		})
	}
}

const (
	redTree    = "/apps/red/t"
	onlyLeaves = `op != "delete" || before.children(path) == []`
)

func plantRedTree(c *client) {
	for _, path := range []string{"", "/a", "/a/x", "/b", "/b/y"} {
		c.must(create(redTree+path, "1"))
	}
}

func TestSubtreeGoesIfTheRulesAcceptEachDelete(t *testing.T) {
	simulate(t, func(t *testing.T) {
		ruby := openTeams(t).as("ruby")
		ruby.must(celRule("red:leaves", "/apps/red/**", onlyLeaves))
		ruby.must(celRule("red:order", redTree+"/b", `op != "delete" || !before.has(parent + "/a") && after.has(parent)`))
		ruby.must(create(admit.RulesRoot+"/red:warn", `{"paths":["/apps/red/t/a"],"mode":"warn","cel":"op != 'delete'"}`))
		for _, op := range []sdk.Op{
			deleteTree(redTree),
			{Kind: sdk.OpRemoveRecursive, Path: redTree, Limit: 5},
			inOneMulti(sdk.Op{Kind: sdk.OpCheck, Path: redTree}, deleteTree(redTree)),
		} {
			plantRedTree(ruby)
			warnings := ruby.must(op).Result.Warnings
			if len(warnings) != 1 || warnings[0].Path != redTree+"/a" {
				t.Errorf("%v has the warnings %v", op.Kind, warnings)
			}
			ruby.gets(sdk.CodeNoNode, get(redTree))
		}
	})
}

func TestSubtreeStaysUnlessAllRulesAcceptItInOneWay(t *testing.T) {
	simulate(t, func(t *testing.T) {
		ruby := openTeams(t).as("ruby")
		plantRedTree(ruby)
		ruby.must(celRule("red:leaves", "/apps/red/**", onlyLeaves))
		refusedBy := func(rule string, op sdk.Op) {
			t.Helper()
			refusal := ruby.ask(op).Result.Refusal
			if refusal == nil || !strings.HasPrefix(refusal.Validator, rule) {
				t.Fatalf("got %v, want a refusal by %s", refusal, rule)
			}
			ruby.must(get(redTree + "/a/x"))
		}
		// Other transactions are judged only as a whole.
		refusedBy("red:leaves", inOneMulti(deleteTree(redTree), create("/apps/red/other", "")))
		refusedBy("red:leaves", inOneMulti(deleteAny(redTree+"/a/x"), deleteAny(redTree+"/a")))

		ruby.must(celRule("red:top", redTree, `op != "delete"`))
		refusedBy("red:top", deleteTree(redTree))
		ruby.must(deleteAny(admit.RulesRoot + "/red:top"))

		ruby.must(celRule("red:pair", redTree+"/*", `size(after.children(parent)) != 1`))
		refusedBy("red:", deleteTree(redTree))
	})
}

func TestSubtreeRefusalNamesTheRuleThatIsTheObstacle(t *testing.T) {
	simulate(t, func(t *testing.T) {
		ruby := openTeams(t).as("ruby")
		plantRedTree(ruby)
		keeps := func(path string) {
			t.Helper()
			ruby.must(celRule("red:zkeep", path, `op != "delete"`))
			refusal := ruby.ask(deleteTree(redTree)).Result.Refusal
			if refusal == nil || refusal.Validator != "red:zkeep" || !strings.HasPrefix(refusal.Reason, path+": ") {
				t.Errorf("got %v, want a refusal of %s by red:zkeep", refusal, path)
			}
			ruby.must(deleteAny(admit.RulesRoot + "/red:zkeep"))
		}
		// The first of these rules accepts the deletes only one by one, and the second only together.
		for _, text := range []string{onlyLeaves, `size(after.children(parent)) != 1`} {
			ruby.must(celRule("red:other", redTree+"/*", text))
			for _, path := range []string{"", "/a", "/a/x", "/b", "/b/y"} {
				keeps(redTree + path)
			}
			ruby.must(deleteAny(admit.RulesRoot + "/red:other"))
		}
	})
}

// The module accepts only single deletes, while neither /t/a nor /lock has the data "keep".
func TestStepsOfASubtreeHaveGuardsAndATimeout(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var meanwhile atomic.Pointer[func()] // runs once, when the last step has read its nodes
		n := openNode(t, Config{ID: "n1", Engine: judge(func(w sdk.Write) error {
			if w.Ops[0].Kind != sdk.OpDelete {
				return nil
			}
			if w.Multi || string(w.Tree.Get("/t/a").Data) == "keep" || string(w.Tree.Get("/lock").Data) == "keep" {
				return &sdk.Rejection{Code: sdk.CodeBadArguments, Reason: "no"}
			}
			if w.Ops[0].Path == "/t" && meanwhile.Load() != nil {
				(*meanwhile.Swap(nil))()
			}
			return nil
		})})
		c, other := openKeys(t, n), openClient(t, n, asSuper)
		c.must(inOneMulti(create("/t", ""), create("/t/a", ""), create("/lock", "")))
		c.enforce("/**", "tree")
		for _, path := range []string{"/t/a", "/lock"} {
			meanwhile.Store(new(func() { other.must(set(path, "keep")) }))
			c.expectReason(deleteTree("/t"), "no")
			c.must(set(path, "free"))
		}
		meanwhile.Store(new(func() { time.Sleep(4 * time.Second) }))
		c.expectReason(deleteTree("/t"), "no")
		c.must(deleteTree("/t"))
	})
}

// A client writes at the leader, and then at a member that hears of the first write 50 ms later.
func TestARefusalWaitsForAcknowledgedWrites(t *testing.T) {
	put := func(path, data string) sdk.Op { return sdk.Op{Kind: sdk.OpPut, Path: path, Data: []byte(data)} }
	const exists = `"cel": "after.has('/db/' + newText)"`
	for name, test := range map[string]struct {
		keys         string
		first, write sdk.Op
	}{
		"another node":    {exists, create("/db/b", ""), set("/etcd/s/a", "b")},
		"a transaction":   {exists, create("/db/b", ""), inOneMulti(set("/etcd/s/a", "b"))},
		"a put":           {exists, create("/db/b", ""), put("/etcd/s/a", "b")},
		"a key":           {exists, create("/db/b", ""), onKeys(putKey("/s/a", "b"))},
		"old data":        {`"cel": "new == old + 1"`, set("/etcd/s/a", "2"), set("/etcd/s/a", "3")},
		"parameters":      {`"params": "/db", "cel": "new <= params"`, set("/db", "9"), set("/etcd/s/a", "9")},
		"a built-in":      {`"builtin": "size", "settings": "/etcd/s 9 1"`, deleteAny("/etcd/s/a"), create("/etcd/s/b", "1")},
		"a put's kind":    {`"cel": "op != 'set'"`, deleteAny("/etcd/s/a"), put("/etcd/s/a", "1")},
		"a whole subtree": {`"cel": "!before.has('/db')"`, deleteAny("/db"), sdk.Op{Kind: sdk.OpDeleteTree, Path: "/etcd/s"}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				var refusals atomic.Int64
				c := openClusterWith(t, Config{Audit: func(a *Audited) {
					if a.Validator != "" {
						refusals.Add(1)
					}
				}})
				leader, followers := c.leader()
				near, far := openKeys(t, c.nodes[leader]), openClient(t, c.nodes[followers[0]], sdk.Login{})
				near.must(create("/db", "1"))
				near.must(onKeys(putKey("/s/a", "1")))
				near.mustPutRule("r", `{"paths": ["/etcd/s/*"], `+test.keys+`}`)
				c.agree()
				c.setDistance(followers[0], 50*time.Millisecond)

				if far.ask(test.write).Result.Refusal == nil {
					t.Fatal("the rule accepts the write too early")
				}
				near.must(test.first)
				far.expectReason(test.write, "")
				status := c.nodes[followers[0]].door.Rules()[0]
				if status.Calls != 2 || status.Denied != 1 || refusals.Load() != 1 {
					t.Errorf("%d calls, %d denials and %d audit lines, want 2, 1 and 1", status.Calls, status.Denied, refusals.Load())
				}
			})
		})
	}
}

func (c *testCluster) setDistance(member int, oneWay time.Duration) {
	network, _ := networks.Load(c.t)
	host, _, _ := net.SplitHostPort(c.list[member].Addr)
	network.(*simnet.Network).SetDistance(host, oneWay)
}

func TestOnlyRefusalsThatReadWaitForTheLeaderAndAPipelineSharesTheWait(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		_, followers := c.leader()
		far := openClient(t, c.nodes[followers[0]], sdk.Login{})
		far.mustPutRule("reads", `{"paths": ["/reads"], "cel": "after.has('/none')"}`)
		far.mustPutRule("plain", `{"paths": ["/plain"], "cel": "false"}`)
		c.setDistance(followers[0], 50*time.Millisecond)
		for path, limit := range map[string]time.Duration{"/plain": time.Millisecond, "/reads": time.Second} {
			began := time.Now()
			for _, m := range far.pipeline(slices.Repeat([]sdk.Op{create(path, "1")}, 50)...) {
				if m.Result.Refusal == nil {
					t.Errorf("%s: %v", path, m.Code)
				}
			}
			if took := time.Since(began); took > limit {
				t.Errorf("50 refusals at %s take %v", path, took)
			}
		}
	})
}

func TestTheRaiseToLevel8KeepsWhatStoredRulesRead(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Super: []sdk.Identity{boss}})
		awaitLevel(t, n)
		n.sessions.lock.Lock()
		n.sessions.state.Level = 7 // as in the log of an earlier release
		n.sessions.lock.Unlock()
		c := openClient(t, n, sdk.Login{Identities: []sdk.Identity{boss}})
		const limited = `{"paths": ["/a"], "format": "toml", "params": "/limit", "cel": "new.n <= params.n"}`
		const compared = `{"paths": ["/b"], "format": "toml", "cel": "new.n <= after.data('/limit').n"}`
		const plain, optional = `{"paths": ["/c"], "format": "json", "cel": "new > 0"}`, `{"paths": ["/d"], "cel": "1 in new.?l.orValue([])"}`
		for _, path := range []string{"/a", "/b"} {
			c.must(create(path, "n = 1"))
		}
		c.must(create("/limit", "n: 5"))
		c.mustPutRule("limited", limited)
		c.mustPutRule("compared", compared)
		c.mustPutRule("plain", `{"before": `+limited+`, `+plain[1:])

		c.must(sdk.Op{Kind: sdk.OpReconfig, Members: &sdk.Reshape{Members: "level=8", Version: -1}})
		c.expectReason(set("/a", "n = 5"), "")
		c.expectReason(set("/b", "n = 5"), "")
		c.expectReason(inOneMulti(set("/limit", "n: 9"), set("/a", "n = 9")), "must satisfy")
		c.stores(admit.RulesRoot+"/plain", `{"before": {"level7_reads":true,`+limited[1:]+`, `+plain[1:])
		c.mustPutRule("optional", optional)

		c.mustPutRule("limited", limited)
		c.mustPutRule("compared", compared)
		c.expectReason(set("/a", "n = 5"), "/limit: must be TOML")
		c.expectReason(set("/b", "n = 5"), "/limit: must be TOML")
		c.expectReason(inOneMulti(set("/a", "n = 9"), set("/b", "n = 9"), set("/limit", "n = 9")), "")
		c.expectReason(inOneMulti(set("/a", "n = 8"), set("/limit", "n = 7")), "must satisfy")
		c.expectReason(inOneMulti(set("/a", "n = 8"), deleteAny("/limit")), "has no parameters")
	})
}
