package plugins

import (
	"errors"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// A frontend's own session passes ACLs, so it must reach nothing but the frontend's nodes.
func TestOwnSessionReachesOnlyOwnNodes(t *testing.T) {
	own, other := sdk.Op{Kind: sdk.OpSetData, Path: "/grove/frontends/nats/a"}, sdk.Op{Kind: sdk.OpGetData, Path: "/payroll"}
	for want, ops := range map[bool][]sdk.Op{
		true: {
			own, {Kind: sdk.OpMulti, Ops: []sdk.Op{own}}, {Kind: sdk.OpGetACL, Path: "/"}, {Kind: sdk.OpCreate, Path: "/grove"},
			{Kind: sdk.OpSetACL, Path: "/grove/frontends"}, {Kind: sdk.OpCreate, Path: "/grove/frontends/nats"},
		},
		false: {
			other, {Kind: sdk.OpMultiRead, Ops: []sdk.Op{own, other}}, {Kind: sdk.OpSetACL, Path: "/"}, {Kind: sdk.OpSetACL, Path: "/grove"},
			{Kind: sdk.OpCreate, Path: "/grove/validators"}, {Kind: sdk.OpDelete, Path: "/grove/frontends/natsy"},
			{Kind: sdk.OpReconfig, Path: own.Path}, {Kind: sdk.OpSetWatches, Path: own.Path},
			{Kind: sdk.OpCreate, Path: "/grove/frontends/nats", Mode: sdk.ModePersistentSequential},
		},
	} {
		for _, op := range ops {
			if ownOp("nats", &op) != want {
				t.Errorf("%v %s: want %t", op.Kind, op.Path, want)
			}
		}
	}
	login := sdk.Login{Identities: []sdk.Identity{{Scheme: sdk.SchemeFrontend, ID: "nats"}}}
	if _, err := Limit(nil, grant(t, "write", "as:frontend:redis")).Open(t.Context(), login); !errors.Is(err, sdk.CodeNoAuth) {
		t.Errorf("the identity of another frontend: %v", err)
	}
}
