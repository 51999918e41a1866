package plugin

import (
	"context"
	"errors"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// maintainedCore gives fixed answers, and notes who has asked for which leader.
type maintainedCore struct {
	fakeCore
	asked []any
}

func (*maintainedCore) Measure(context.Context) (sdk.Measures, error) {
	return full[sdk.Measures](), nil
}

func (*maintainedCore) LeaseTTLs(context.Context) (map[int64]int64, error) {
	return map[int64]int64{7: 1000}, nil
}

func (c *maintainedCore) MoveLeader(_ context.Context, by sdk.Operator, member string) error {
	c.asked = []any{by.Identities, member}
	return sdk.ErrNotServing
}

func (c *maintainedCore) KeyUsers(_ context.Context, root sdk.KeyRoot, who []sdk.Identity) ([][]byte, error) {
	c.asked = []any{who, root}
	return [][]byte{[]byte("{}")}, nil
}

func TestMaintenanceCrosses(t *testing.T) {
	core := new(maintainedCore)
	host, _ := connect(t, core)
	measures, err := host.Measure(t.Context())
	expectCrossed(t, measures, err, full[sdk.Measures]())
	ttls, err := host.LeaseTTLs(t.Context())
	expectCrossed(t, ttls, err, map[int64]int64{7: 1000})
	who := full[[]sdk.Identity]()
	users, err := host.KeyUsers(t.Context(), "/etcd", who)
	expectCrossed(t, users, err, [][]byte{[]byte("{}")})
	expectCrossed(t, core.asked, nil, []any{who, sdk.KeyRoot("/etcd")})
	if err := host.MoveLeader(t.Context(), sdk.Operator{Identities: who}, "n2"); !errors.Is(err, sdk.ErrNotServing) {
		t.Errorf("the refusal has become %v", err)
	}
	expectCrossed(t, core.asked, nil, []any{who, "n2"})
}
