package plugins

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// Alice takes all the sessions and feeds that she can get at a plugin. Fred still works there.
func TestOneUserCannotFillAPlugin(t *testing.T) {
	withTeam(t, func(t *testing.T, r *team) {
		host, ctx := r.plugin("read:/**", "feed:/**"), t.Context()
		host.slots = newSlots(6)
		alice := r.logIn(host, "alice", "secret")
		var open []io.Closer
		keep := func(c io.Closer, err error) error {
			if err == nil {
				open = append(open, c)
			}
			return err
		}
		session := func() error { return keep(host.Open(ctx, sdk.Login{Identities: alice})) }
		feed := func() error { return keep(host.FollowAs(ctx, alice, sdk.Following{})) }
		laterLogin := func() error {
			s, err := host.Open(ctx, sdk.Login{})
			if keep(s, err) != nil {
				t.Fatal(err)
			}
			submitted := s.Submit(ctx, 1, &sdk.Op{Kind: sdk.OpAuth, Scheme: sdk.SchemeAccount, Data: []byte("alice:secret")})
			_, err = s.Next(ctx, make([]sdk.Message, 1))
			return errors.Join(submitted, err)
		}
		err := errors.Join(session(), session(), feed(), laterLogin())
		if err != nil {
			t.Fatal(err)
		}
		inCore := func(u usage.Use) bool {
			return u.Resource == usage.ConnectedSessions && u.User == "alice" && u.Amount == 3
		}
		want := []usage.Use{{Resource: usage.ConnectedSessions, User: "alice", Amount: 4, Limit: 4}}
		if !slices.ContainsFunc(core.Uses(r.node), inCore) || !slices.Equal(host.slots.nearLimit(), want) {
			t.Errorf("the core counts %+v, and the plugin %+v", core.Uses(r.node), host.slots.nearLimit())
		}
		for i, err := range []error{session(), feed(), laterLogin()} {
			if !errors.Is(err, sdk.CodeQuotaExceeded) || !strings.Contains(err.Error(), "alice has 4 sessions and feeds") {
				t.Errorf("way %d to one more: %v", i, err)
			}
		}
		_, err = r.do(host, r.logIn(host, "fred", "old"), sdk.Op{Kind: sdk.OpWhoAmI})
		if err != nil {
			t.Errorf("fred: %v", err)
		}
		for _, c := range slices.Concat(open, open) {
			_ = c.Close()
		}
		if host.slots.free != 6 || len(host.slots.held) != 0 {
			t.Errorf("%d are free, and %v held", host.slots.free, host.slots.held)
		}
	})
}
