package health

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

func TestReporterNamesTheOpenNodes(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		var r Reporter
		node, err := core.Open(core.Config{ID: "n1", Dir: t.TempDir(), PeerListener: simtest.Listen(t)})
		if err != nil {
			t.Fatal(err)
		}
		defer node.Close()
		if len(r.Encode()) != 0 {
			t.Error("a reporter without a server has an answer")
		}
		r.Start(Server{Node: node, Certificates: new(Certificates), Plugins: func() []plugins.State { return nil }, FileUsage: func() float64 { return 0 }})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		login := sdk.Login{Identities: []sdk.Identity{sdk.Super}, Timeout: time.Minute}
		session, err := node.Open(ctx, login)
		for ; err != nil; session, err = node.Open(ctx, login) { // until the node leads
			select {
			case <-ctx.Done():
				t.Fatal(err)
			case <-time.After(10 * time.Millisecond):
			}
		}
		defer session.Close()
		readOnly := []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Anyone}}
		for _, step := range []struct {
			op   sdk.Op
			want string
		}{
			{sdk.Op{Kind: sdk.OpSync, Path: "/"}, "/"},
			{sdk.Op{Kind: sdk.OpCreate, Path: "/grove", ACL: sdk.OpenACL()}, "/ /grove"},
			{sdk.Op{Kind: sdk.OpSetACL, Path: "/", ACL: readOnly, Version: -1}, "/grove"},
			{sdk.Op{Kind: sdk.OpSetACL, Path: "/grove", ACL: readOnly, Version: -1}, ""},
		} {
			if err := session.Submit(ctx, 1, &step.op); err != nil {
				t.Fatal(err)
			}
			if _, err := session.Next(ctx, make([]sdk.Message, 1)); err != nil {
				t.Fatal(err)
			}
			if got := strings.Join(r.Vitals().Open, " "); got != step.want {
				t.Errorf("after %v of %s: %q, want %q", step.op.Kind, step.op.Path, got, step.want)
			}
		}
	})
}

func TestReporterQuotesNoPatternOfAPrivateRule(t *testing.T) {
	rule := admit.RuleStatus{Name: "r", Weak: `the pattern "/merger/**" matches no key`}
	for _, isPrivate := range []bool{false, true} {
		if got := publicRule(rule, false, isPrivate).Weak; got == "" || (got == rule.Weak) == isPrivate {
			t.Errorf("private %t: %q", isPrivate, got)
		}
	}
}

func TestReporterNamesOnlyTheSpaceOfATeamsRule(t *testing.T) {
	for name, want := range map[string]string{"shop:merger": "shop:", "sizes": "sizes"} {
		if got := publicRule(admit.RuleStatus{Name: name, Quarantined: 1}, true, false).Name; got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
}
