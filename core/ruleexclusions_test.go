package core

import (
	"testing"

	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/sdk"
)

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

func TestExclusionsNeedLevel7(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		n.store.Update(func(m *fsm.Machine) { m.Level = 6 }) // as after an upgrade
		c := openClient(t, n, sdk.Login{})
		c.putRule("r", `{"paths": ["/a/*"], "cel": "new > 0"}`)
		for _, value := range []string{`["/a/lock"]`, "[]", "null"} {
			rule := `{"paths": ["/a/*"], "cel": "new > 0", "exclude": ` + value + "}"
			c.expectReason(set(fsm.RulesRoot+"/r", rule), "needs feature level 7 for the key exclude")
		}
	})
}
