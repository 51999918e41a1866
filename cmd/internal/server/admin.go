package server

import (
	"context"
	"slices"
	"time"

	"github.com/grove-coordination/grove/adapters/admin"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// addAdmin adds the frontend for health, metrics and status, if the admin port is open. It must run after addZooKeeper.
func (f *frontends) addAdmin(opts frontendOptions) {
	if opts.ports.admin == nil {
		return
	}
	f.all = append(f.all, admin.New(admin.Config{
		Listener:   opts.ports.admin,
		Logger:     opts.log,
		Metrics:    opts.metrics.Registry,
		Instance:   f.instance,
		Frontends:  func() any { return opts.pluginStates() },
		Validators: func() any { return opts.node.RulesFor(nil) },
		Denials:    func() []sdk.Denial { return opts.node.DenialsFor(nil) },
		ClusterDenials: func(ctx context.Context, user, password string) sdk.ClusterDenials {
			return opts.node.ClusterDenials(ctx, opts.credentials.WithLogin(opts.credentials.SASLIdentity(user, password), user, password))
		},
		Vitals:   func(ctx context.Context) any { return f.examiner.Probes(ctx) },
		Remarks:  func() []string { return opts.logs().Problems() },
		Commands: f.commands,
		Top: func(ctx context.Context, during time.Duration, paths bool) any {
			return f.commands.Top(ctx, during, paths)
		},
		Account: func(ctx context.Context, c sdk.Credentials) ([]sdk.Identity, error) {
			who, err := opts.node.LogIn(ctx, c)
			return opts.node.Identities(who), err
		},
		HasProviders:   func() bool { return len(opts.providers.States()) > 0 },
		AccountDenials: opts.node.ClusterDenials,
		ValidatorsFor:  func(who []sdk.Identity) any { return opts.node.RulesFor(who) },
		Replays: func(ctx context.Context, who []sdk.Identity) bool {
			me, err := opts.node.Access(ctx, sdk.Operator{Identities: who}, access.Request{Do: access.Self})
			return err == nil && (len(me.Caller.Owns) > 0 || slices.Contains(me.Caller.Rights, access.RightRules))
		},

		Super:  opts.credentials.ProvesSuper,
		Logins: opts.logins,
	}))
}
