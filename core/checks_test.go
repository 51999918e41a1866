package core

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/internal/fsm"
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

func TestNewExpressionsNeedLevel4(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		n.store.Update(func(m *fsm.Machine) { m.Level = 3 }) // as after an upgrade
		c := openClient(t, n, sdk.Login{})
		c.putRule("r", `{"paths": ["/a"], "cel": "new > 0"}`)
		for keys, reason := range map[string]string{
			`"cel": "new > 1"`: "", `"cel": "nwe > 1"`: "undeclared",
			`"checks": [{"cel": "new > 0"}]`: admit.NeedsLevel, `"cel": "new > params", "params": "/p"`: admit.NeedsLevel,
			`"cel": "new > 1", "checks": []`: admit.NeedsLevel, `"cel": "new > 1", "params": ""`: admit.NeedsLevel,
			`"cel": "new > 1", "defaults": false`: admit.NeedsLevel, `"cel": "new > 1", "ratchet": null`: admit.NeedsLevel,
			`"cel": "new > 1", "strict": false`: admit.NeedsLevel, `"cel": "new > 1", "before": {"strict": true}`: "",
			`"cel": "new.sum() > 0"`: admit.NeedsLevel, `"cel": "after.has('/b')"`: admit.NeedsLevel,
		} {
			c.expectReason(set(admit.RulesRoot+"/r", `{"paths": ["/a"], `+keys+`}`), reason)
		}
	})
}
