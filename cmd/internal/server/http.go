package server

import (
	"context"
	"net"
	"os"
	"slices"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/server/httptasks"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// addHTTP adds a frontend with the console and the HTTP API for each open HTTP port. Its clients must log in whenever
// ZooKeeper clients must.
func (f *frontends) addHTTP(cfg *config.Config, opts frontendOptions) {
	conf := http.Config{
		Hosts:   hostNames(cfg),
		MaxData: cfg.ZooKeeper.MaxFrame,
		Logger:  opts.log,
		Doctor:  f.examiner,
		Uses:    f.ledger.For,
		KeyRoot: sdk.KeyRoot(cfg.Etcd.Root),

		Inspector: inspector{opts.node, opts.credentials.WithLogin},

		Require: cfg.ZooKeeper.Require,
		Subject: zookeeper.Subject,
		Login:   opts.credentials.SASLIdentity,
		Edition: opts.credentials.Edition,
		Logins:  opts.logins,

		WrongPassword: opts.credentials.WrongPassword,
		ShowAddresses: zookeeper.Config{Words: cfg.ZooKeeper.Words, Require: cfg.ZooKeeper.Require}.Answers("cons"),
		Validators:    func(who []sdk.Identity, trusted bool) any { return visibleRules(opts.node.RulesFor(who), who, trusted) },
		ValidatorsAt: func(who []sdk.Identity, trusted bool, path string) any {
			others := func(r admit.RuleStatus) bool { return !r.Covers(path) }
			return visibleRules(slices.DeleteFunc(opts.node.RulesFor(who), others), who, trusted)
		},
		RuleTotals: opts.node.RuleTotals,
		DenialCounts: func(ctx context.Context, who []sdk.Identity, user, password string) sdk.DenialCounts {
			return opts.node.DenialCounts(ctx, opts.credentials.WithLogin(who, user, password))
		},
		ClusterDenials: func(ctx context.Context, who []sdk.Identity, user, password string) sdk.ClusterDenials {
			return opts.node.ClusterDenials(ctx, opts.credentials.WithLogin(who, user, password))
		},

		Providers: opts.providers.ForConsole,

		Subtrees:  httptasks.Subtrees{},
		Rules:     httptasks.Rules{},
		Counters:  opts.metrics.Counters(opts.node),
		Frontends: func(super bool) any { return visibleFrontends(opts.pluginStates(), super) },
	}
	if opts.consumers != nil {
		conf.Consumers = func(ctx context.Context, v http.ConsumerViewer) (_ any, err error) {
			var own []sdk.Subscription
			if v.Who != nil {
				own, err = opts.node.ManageSubscriptions(ctx, sdk.Subscriber{Who: v.Who}, sdk.SubscriptionCommand{Do: sdk.ListSubscriptions})
				if err != nil {
					return nil, err
				}
			}
			return opts.consumers.List(ctx, v.All, v.Accounts, v.Streams, own...)
		}
	}
	if opts.ports.httpTLS != nil {
		secure := conf
		secure.Listener = opts.ports.httpTLS
		secure.TLS = opts.ports.admission.LimitTLS(opts.credentials.ClientTLS(cfg.TLS.ClientAuth, "h2", "http/1.1"))
		f.all = append(f.all, http.New(secure))
	}
	if opts.ports.http != nil {
		conf.Listener = opts.ports.http
		if cfg.LoginRequired() && len(conf.Require) == 0 {
			// ZooKeeper clients need a certificate. The plain port demands one too, although no client can present it there.
			conf.Require = []string{"x509"}
		}
		f.all = append(f.all, http.New(conf))
	}
}

// inspector implements http.Inspector.
type inspector struct {
	*core.Node
	withLogin func(who []sdk.Identity, user, password string) []sdk.Identity
}

func (in inspector) Identify(ctx context.Context, who []sdk.Identity, user, password string) ([]sdk.Identity, *access.Caller, error) {
	who = in.withLogin(who, user, password)
	reply, err := in.Access(ctx, sdk.Operator{Identities: who}, access.Request{Do: access.Self})
	if err != nil || len(reply.Caller.Accounts) == 0 {
		return in.Identities(who), nil, err
	}
	return in.Identities(who), reply.Caller, nil
}

// visibleRules returns a copy of rules. Only a trusted caller gets the last denial and the last fault, which can quote paths
// and data. Others need a login for the last trace, because everybody manages a rule with an open ACL.
func visibleRules(rules []admit.RuleStatus, who []sdk.Identity, trusted bool) []admit.RuleStatus {
	visible := append([]admit.RuleStatus{}, rules...)
	for i := range visible {
		if !trusted {
			visible[i].LastDenial, visible[i].LastFault = nil, ""
		}
		if !trusted && !slices.ContainsFunc(who, isLogin) {
			visible[i].LastTrace = ""
		}
	}
	return visible
}

// isLogin reports whether an identity is one that a caller gets only by logging in.
func isLogin(id sdk.Identity) bool {
	return !slices.Contains([]string{sdk.Anyone.Scheme, "ip", sdk.SchemeFrontend, sdk.SchemeKeys}, id.Scheme)
}

// visibleFrontends returns a copy of states. Only an operator gets the messages, which can quote paths and passwords.
func visibleFrontends(states []plugins.State, super bool) []plugins.State {
	visible := append([]plugins.State{}, states...)
	for i := range visible {
		for _, text := range []*string{&visible[i].LastError, &visible[i].Warning} {
			if !super && *text != "" {
				*text = "only a user with the right members can see the message"
			}
		}
	}
	return visible
}

// hostNames returns the names by which HTTP clients may address this server.
func hostNames(cfg *config.Config) []string {
	names := slices.Clone(cfg.HTTP.Hosts)
	if own, err := os.Hostname(); err == nil {
		names = append(names, own)
	}
	for _, address := range []string{cfg.Listen.HTTP, cfg.Cluster.Clients} {
		if host, _, err := net.SplitHostPort(address); err == nil && host != "" {
			names = append(names, host)
		}
	}
	return names
}
