package plugins

import (
	"context"
	"errors"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// willing is a host that does all maintenance.
type willing struct{ sdk.UnimplementedHost }

func (willing) Measure(context.Context) (sdk.Measures, error)          { return sdk.Measures{}, nil }
func (willing) LeaseTTLs(context.Context) (map[int64]int64, error)     { return nil, nil }
func (willing) MoveLeader(context.Context, sdk.Operator, string) error { return nil }

func (willing) KeyUsers(context.Context, sdk.KeyRoot, []sdk.Identity) ([][]byte, error) {
	return nil, nil
}

func TestMaintenanceNeedsItsGrants(t *testing.T) {
	for _, word := range []string{"read", "leases", "leader", "backup"} {
		host := Limit(willing{}, grant(t, word))
		_, leases := host.LeaseTTLs(t.Context())
		_, users := host.KeyUsers(t.Context(), "/etcd", nil)
		reshape := func(change sdk.Reshape) error {
			return grant(t, word).op(&sdk.Op{Kind: sdk.OpReconfig, Members: &change}).Err()
		}
		for needs, err := range map[string]error{
			"leases": leases, "as:keys": users, "leader": host.MoveLeader(t.Context(), sdk.Operator{}, "n2"),
			"backup":              reshape(sdk.Reshape{Members: `backup={"do":"begin"}`}),
			"as:super":            host.MoveLeader(t.Context(), sdk.Operator{Identities: []sdk.Identity{sdk.Super}}, "n2"),
			"reconfig, to set":    reshape(sdk.Reshape{Members: "backup=127.0.0.1:1"}),
			"reconfig, to remove": reshape(sdk.Reshape{Members: "backup={}", Leaving: "n1"}),
		} {
			if errors.Is(err, sdk.CodeNoAuth) == (needs == word) {
				t.Errorf("with the grant %s, a call that needs %s: %v", word, needs, err)
			}
		}
	}
}

func (willing) Status(context.Context) (sdk.Status, error) { return sdk.Status{}, nil }
