package core

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// The server looks for the missing parents of a key while it holds the state. It gives up where Apply would.
func TestDeepKeysUnderARule(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c := openKeys(t, n)
		c.putRule("r", `{"cel": "false", "paths": ["/etcd/closed"]}`)
		for key, want := range map[string]sdk.Code{
			"/open" + strings.Repeat("/", 2000):   sdk.OK,
			"/closed" + strings.Repeat("/", 2000): sdk.CodeBadArguments,
			"/other" + strings.Repeat("/", 3000):  sdk.CodeTooLarge,
			"/other" + strings.Repeat("/", 1<<20): sdk.CodeTooLarge,
		} {
			if m := c.ask(onKeys(putKey(key, "v"))); m.Code != want {
				t.Errorf("the put of %.8s with %d bytes gives %v, want %v", key, len(key), m.Code, want)
			}
		}
	})
}
