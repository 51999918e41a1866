//go:build slow

package core

import (
	"fmt"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

func TestARuleJudgesEachKeyOfALargeDelete(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c := openKeys(t, n)
		const count = sdk.MaxTransactionNodes + 1
		for first := 0; first < count; first += 10_000 {
			var puts []sdk.KeyStep
			for i := first; i < min(first+10_000, count); i++ {
				puts = append(puts, putKey(fmt.Sprint("/jobs/", i), "done"))
			}
			c.must(onKeys(puts...))
		}
		c.must(onKeys(putKey("/jobs/9999", "running")))
		c.putRule("r", `{"cel": "oldText == 'done'", "paths": ["/etcd/jobs/*"], "kinds": ["delete"]}`)
		all := onKeys(deleteKeys(sdk.KeyPrefix("/jobs/")))
		if r := c.ask(all).Result.Refusal; r == nil || r.Path != "/etcd/jobs/9999" {
			t.Errorf("the refusal is %+v", r)
		}
		c.must(onKeys(putKey("/jobs/9999", "done")))
		if m := c.ask(all); m.Code != sdk.OK || m.Result.Keys.Steps[0].Count != count {
			t.Errorf("the delete gives %v, %+v, %+v", m.Code, m.Result.Refusal, m.Result.Keys)
		}
	})
}
