package server

import (
	"reflect"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/plugins"
)

// Only Grove's own frontends may act without a login unasked, and a digest counts only where the operator accepts it.
func TestSpecsSayWhoMustLogIn(t *testing.T) {
	exempt, err := plugins.ParseGrant([]string{anonymousGrant})
	if err != nil {
		t.Fatal(err)
	}
	frontends := []config.Frontend{{Name: "door"}, {Name: "bus", Args: []string{"frontend", "nats"}}, {Name: "keys", Args: []string{"frontend", "etcd"}}}
	for _, scheme := range []string{"sasl", "digest"} {
		var cfg config.Config
		cfg.ZooKeeper.Require = []string{scheme}
		specs, err := appendSpecs(nil, frontends, &cfg, memoryBudget{})
		if err != nil {
			t.Fatal(err)
		}
		for _, spec := range specs {
			if reflect.DeepEqual(spec.Grant, exempt) == (spec.Name == "door") || spec.DigestLogin != (scheme == "digest") {
				t.Errorf("with %s: %+v", scheme, spec)
			}
		}
	}
}
