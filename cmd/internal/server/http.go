package server

import (
	"context"
	"crypto/subtle"
	"net"
	"os"
	"slices"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// addHTTP adds a frontend with the console and the HTTP API for each open HTTP port. Its clients must log in whenever
// ZooKeeper clients must.
func (f *frontends) addHTTP(cfg *config.Config, users []sasl.User, opts frontendOptions) (err error) {
	conf := http.Config{
		Hosts:   hostNames(cfg),
		MaxData: cfg.ZooKeeper.MaxFrame,
		Logger:  opts.log,

		Require: cfg.ZooKeeper.Require,
		Subject: zookeeper.Subject,
		Login:   func(user, password string) []sdk.Identity { return saslIdentity(users, user, password) },

		ShowAddresses: zookeeper.Config{Words: cfg.ZooKeeper.Words, Require: cfg.ZooKeeper.Require}.Answers("cons"),
		Validators:    func(super bool) any { return visibleRules(opts.node.Rules(), super) },
		ClusterDenials: func(ctx context.Context, who []sdk.Identity, user, password string) sdk.ClusterDenials {
			return opts.node.ClusterDenials(ctx, withLogin(cfg, who, user, password))
		},
	}
	if opts.ports.httpTLS != nil {
		secure := conf
		secure.Listener = opts.ports.httpTLS
		if secure.TLS, err = clientTLS(cfg.TLS, opts.log); err != nil {
			return err
		}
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
	return nil
}

// visibleRules returns a copy of rules. Only a superuser gets the last denial and the last fault, which can quote paths and
// data.
func visibleRules(rules []admit.RuleStatus, super bool) []admit.RuleStatus {
	visible := append([]admit.RuleStatus{}, rules...)
	for i := range visible {
		if !super {
			visible[i].LastDenial, visible[i].LastFault = nil, ""
		}
	}
	return visible
}

// saslIdentity returns the identity of a SASL user, or nil if the name or the password is wrong.
func saslIdentity(users []sasl.User, user, password string) []sdk.Identity {
	for _, u := range users {
		if u.Name == user && subtle.ConstantTimeCompare([]byte(u.Password), []byte(password)) == 1 {
			return []sdk.Identity{{Scheme: "sasl", ID: user}}
		}
	}
	return nil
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
