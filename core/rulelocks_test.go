package core

import (
	"fmt"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

func TestARuleAboutValuesAcceptsLocksAndLabelsAndNoOtherEmptyKey(t *testing.T) {
	for _, rule := range []string{
		`"schema": {"type": "object"}`,
		`"schema": {"type": "object", "properties": {"n": {"default": 1}}}, "defaults": true`,
		`"builtin": "typed", "strict": true`,
		`"builtin": "json-schema", "settings": {"type": "object"}`,
		`"cel": "new.n > 0"`,
		`"cel": "newText.startsWith('{') && oldText != ''"`,
		`"cel": "new.n > 0 && old.n > 0", "format": "toml"`,
	} {
		simulate(t, func(t *testing.T) {
			c := openKeys(t, openNode(t, Config{ID: "n1"}))
			c.putRule("r", `{"paths": ["/etcd/shop/**"], "edition": 2, `+rule+"}")
			own, other := c.grantLease(time.Hour), c.grantLease(time.Hour)
			key := fmt.Sprintf("/shop/nightly/%x", own)
			put := func(key, value string, lease int64) sdk.KeyStep {
				step := putKey(key, value)
				step.Lease, step.KeepLease = max(lease, 0), lease == sdk.KeepLease
				return step
			}
			for _, test := range []struct {
				name     string
				step     sdk.KeyStep
				accepted bool
			}{
				{"no lease", put(key, "", 0), false},
				{"another lease", put(key, "", other), false},
				{"another name", put("/shop/config", "", own), false},
				{"a campaign with a bad value", put(key, "bad", own), false},
				{"lock", put(key, "", own), true},
				{"lock again", put(key, "", own), true},
				{"a waiter raises the version", put(key, "", sdk.KeepLease), true},
				{"a bad proclamation", put(key, "bad", sdk.KeepLease), false},
				{"the key leaves its lease", put(key, "", 0), false},
				{"unlock", deleteKeys(oneKey(key)), true},
				{"a label", put("/shop/config\x00label-flags-7", "", 0), true},
				{"a label with a bad value", put("/shop/config\x00label-flags-7", "bad", 0), false},
				{"a key below a label", put("/shop/config\x00label-flags-7/a", "", 0), false},
				{"no zero byte", put("/shop/config%00label-flags-7", "", 0), false},
				{"a lock of release 0.5.0", put(key+"-hold-0123456789abcdef", "", own), true},
			} {
				m := c.pipeline(onKeys(test.step))[0]
				if (m.Code == sdk.OK) != test.accepted || (m.Result.Refusal == nil) != test.accepted {
					t.Errorf("%s: %s: %v, %v", rule, test.name, m.Code, m.Result.Refusal)
				}
			}
		})
	}
}
