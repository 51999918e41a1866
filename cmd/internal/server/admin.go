package server

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/adapters/admin"
	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/cmd/internal/server/health"
	"github.com/grove-coordination/grove/cmd/internal/server/profiling"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// addAdmin adds the frontend for health, metrics and status, if the admin port is open. It must run after addZooKeeper.
func (f *frontends) addAdmin(cfg *config.Config, opts frontendOptions) {
	if opts.ports.admin == nil {
		return
	}
	f.all = append(f.all, admin.New(admin.Config{
		Listener:  opts.ports.admin,
		Logger:    opts.log,
		Metrics:   opts.metrics.Registry,
		Instance:  f.instance,
		Frontends: func() any { return opts.pluginStates() },
		Denials:   func() []sdk.Denial { return opts.node.DenialsFor(nil) },
		DenialCounts: func(ctx context.Context, who []sdk.Identity, user, password string) sdk.DenialCounts {
			if who == nil {
				who = opts.credentials.WithLogin(opts.credentials.SASLIdentity(user, password), user, password)
			}
			return opts.node.DenialCounts(ctx, who)
		},
		ClusterDenials: func(ctx context.Context, user, password string) sdk.ClusterDenials {
			return opts.node.ClusterDenials(ctx, opts.credentials.WithLogin(opts.credentials.SASLIdentity(user, password), user, password))
		},
		Vitals:   func(ctx context.Context) any { return f.examiner.Probes(ctx) },
		Remarks:  func() []string { return opts.logs().Problems() },
		Commands: f.commands,
		Uses:     f.ledger.For,
		Profiles: profiling.Pages(opts.natsProfiles),
		Top: func(ctx context.Context, during time.Duration, paths bool) any {
			return f.commands.Top(ctx, during, paths)
		},
		Account: func(ctx context.Context, c sdk.Credentials) ([]sdk.Identity, error) {
			who, err := opts.node.LogIn(ctx, c)
			if err != nil {
				return nil, err
			}
			return opts.node.Identities(who), nil
		},
		HasProviders:   func() bool { return len(opts.providers.States()) > 0 },
		AccountDenials: opts.node.ClusterDenials,
		Validators:     func(who []sdk.Identity) any { return opts.node.RulesFor(who) },
		Replays: func(ctx context.Context, who []sdk.Identity) bool {
			me, err := opts.node.Access(ctx, sdk.Operator{Identities: who}, access.Request{Do: access.Self})
			return err == nil && (len(me.Caller.Owns) > 0 || slices.Contains(me.Caller.Rights, access.RightRules))
		},

		CheckFrontends:   opts.startup.check,
		HasUnreadChanges: opts.node.HasUnreadChanges,

		Teams:          adminTeams(cfg.Monitors, f.examiner, opts),
		RequireLogin:   cfg.AdminRequiresLogin(),
		OpenMonitoring: cfg.TLS.Admin == "on",

		Super:  opts.credentials.ProvesSuper,
		Logins: opts.logins,
	}))
}

// isAdminsCertificate reports whether a client has the certificate that 'grove init' issues to the user admin for the admin
// port. That certificate is linked to no account. It counts while this is so, and admin is an administrator.
func isAdminsCertificate(who []sdk.Identity, node *core.Node) bool {
	return slices.Equal(who, []sdk.Identity{{Scheme: "x509", ID: "CN=admin"}}) && node.IsAdministrator("admin")
}

// isMonitor reports whether auth.monitors names a client. The name of a service account does not count, because the owner
// of a space has chosen it.
func isMonitor(monitors, who []sdk.Identity) bool {
	user := access.UserOf(who)
	return slices.ContainsFunc(monitors, func(id sdk.Identity) bool {
		ofService := id.Scheme == sdk.SchemeSASL && id.ID != user && strings.HasSuffix(user, ".*")
		return id == sdk.Anyone || slices.Contains(who, id) && !ofService
	})
}

// adminTeams shows the names of all teams to superusers and monitors, and to every client of a cluster without spaces.
func adminTeams(monitors []sdk.Identity, examiner *health.Examiner, opts frontendOptions) *admin.Teams {
	return &admin.Teams{
		SeesNames: func(who []sdk.Identity) bool {
			return isMonitor(monitors, who) || sdk.IsSuper(who) || isAdminsCertificate(who, opts.node) || opts.node.AccountCounts().Spaces == 0
		},
		Certificate: func(rawSubject []byte) []sdk.Identity {
			return opts.node.Identities([]sdk.Identity{{Scheme: "x509", ID: zookeeper.Subject(rawSubject)}})
		},
		FileUser: func(user, password string) []sdk.Identity {
			return opts.node.Identities(opts.credentials.FileUser(user, password))
		},
		Frontends: func(all any) any { return visibleFrontends(all.([]plugins.State), false) },
		Vitals: func(ctx context.Context, all any, who []sdk.Identity) any {
			return examiner.Redact(ctx, all.([]doctor.Probe), who)
		},
	}
}
