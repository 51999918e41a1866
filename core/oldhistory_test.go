package core

import (
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/sdk"
)

func TestLevel4RefusesADeleteWhoseHistoryDoesNotFit(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Memory: roomFor(2 << 20)})
		c, super := openKeys(t, n), openClient(t, n, asSuper)
		c.must(sdk.Op{Kind: sdk.OpGrantLease, Lease: 7, TTL: 60_000})
		puts, each := putMany("/jobs/", 1500), sdk.Op{Kind: sdk.OpMulti}
		for i := range puts {
			puts[i].Lease = 7
			each.Ops = append(each.Ops, remove(fmt.Sprintf("/etcd/jobs/%05d", i)))
		}
		c.must(onKeys(append(puts, putMany("/other/", 1500)...)...))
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
