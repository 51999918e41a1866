package core

import (
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/history"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/sdk"
)

func TestLevel4RefusesADeleteWhoseHistoryDoesNotFit(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Memory: roomFor(1 << 20)})
		c, super := openKeys(t, n), openClient(t, n, asSuper)
		c.must(sdk.Op{Kind: sdk.OpGrantLease, Lease: 7, TTL: 60_000})
		puts, each := putMany("/jobs/", 520), sdk.Op{Kind: sdk.OpMulti}
		for i := range puts {
			puts[i].Lease = 7
			each.Ops = append(each.Ops, remove(fmt.Sprintf("/etcd/jobs/%05d", i)))
		}
		c.must(onKeys(append(puts, putMany("/other/", 520)...)...))
		super.keepHistory("/etcd/jobs", 3000)
		n.store.Update(func(m *fsm.Machine) { m.Level = 4 })
		for _, op := range []sdk.Op{
			onKeys(deleteKeys(everyKey)), {Kind: sdk.OpDeleteTree, Path: "/etcd/jobs"}, {Kind: sdk.OpRevokeLease, Lease: 7}, each,
		} {
			if r := c.ask(op).Result.Refusal; r == nil || !strings.Contains(r.Reason, "grove member upgrade") {
				t.Fatalf("%v gets the refusal %v", op.Kind, r)
			}
		}
		c.must(onKeys(deleteKeys(sdk.KeyPrefix("/other/"))))
		c.must(onKeys(deleteKeys(sdk.KeyPrefix("/jobs/000"))))
		n.store.Update(func(m *fsm.Machine) { m.Level = FeatureLevel })
		c.must(onKeys(deleteKeys(everyKey)))
	})
}

// Nobody can refuse the end of a session or lease, so the server refuses the write that would make that end too large.
func TestLevel4RefusesNodesWhoseEndDoesNotFit(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Memory: roomFor(1 << 20)})
		c, super := openKeys(t, n), openClient(t, n, asSuper)
		owned := func(path string) sdk.Op {
			return sdk.Op{Kind: sdk.OpCreate, Path: path, Mode: sdk.ModeEphemeralSequential, ACL: sdk.OpenACL()}
		}
		leased := func(puts ...sdk.KeyStep) sdk.Op {
			for i := range puts {
				puts[i].Lease = 7
			}
			return onKeys(puts...)
		}
		refused := func(by *client, op sdk.Op) {
			t.Helper()
			if r := by.ask(op).Result.Refusal; r == nil || !strings.Contains(r.Reason, "grove member upgrade") {
				t.Errorf("%v %s gets the refusal %v", op.Kind, op.Path, r)
			}
		}
		n.store.Update(func(m *fsm.Machine) { m.Level = 4 })
		super.keepHistory("/etcd/kept", 100)
		c.must(sdk.Op{Kind: sdk.OpGrantLease, Lease: 7, TTL: 60_000})
		refused(c, leased(putMany("/kept/", 1020)...))
		c.must(leased(putMany("/jobs/", 510)...))
		c.must(leased(putKey("/kept/fits", "v")))
		c.multi(510, func(int) sdk.Op { return owned("/etcd/jobs/e") })

		refused(c, owned("/etcd/kept/e"))
		refused(c, leased(putKey("/kept/new", "v")))
		refused(c, sdk.Op{Kind: sdk.OpPut, Path: "/etcd/kept/new", Lease: 7})
		refused(super, create(history.PolicyPath("/etcd/jobs"), `{"keep":5}`))
		c.must(leased(putKey("/kept/fits", "again")))
		super.must(owned("/etcd/kept/lock"))
		super.must(create(history.PolicyPath("/config"), `{"keep":5}`))
		n.store.Update(func(m *fsm.Machine) { m.Level = FeatureLevel })
		c.must(owned("/etcd/kept/e"))
	})
}
