package server

import (
	"context"
	"crypto/subtle"
	"slices"
	"time"

	"github.com/grove-coordination/grove/adapters/admin"
	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/digest"
)

// addAdmin adds the frontend for health, metrics and status, if the admin port is open. It must run after addZooKeeper.
func (f *frontends) addAdmin(cfg *config.Config, users []sasl.User, opts frontendOptions) {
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
			return opts.node.ClusterDenials(ctx, withLogin(cfg, saslIdentity(users, user, password), user, password))
		},
		Commands: f.commands,
		Top: func(ctx context.Context, during time.Duration, paths bool) any {
			return f.commands.Top(ctx, during, paths)
		},
		Super: superuserCheck(cfg.Super, cfg.Digest),
	}))
}

// withLogin adds to identities the digest of a user, if there is one, and the super identity if one of them has it.
func withLogin(cfg *config.Config, who []sdk.Identity, user, password string) []sdk.Identity {
	if who = slices.Clone(who); user != "" {
		who = append(who, cfg.Digest.Identity([]byte(user+":"+password)))
	}
	if slices.ContainsFunc(who, func(identity sdk.Identity) bool { return slices.Contains(cfg.Super, identity) }) {
		return append(who, sdk.Super)
	}
	return who
}

// superuserCheck returns a function that reports whether a user and a password prove one of the identities in super.
func superuserCheck(super []sdk.Identity, algorithm digest.Algorithm) func(user, password string) bool {
	return func(user, password string) bool {
		claimed := algorithm.Identity([]byte(user + ":" + password))
		allowed := 0
		for _, identity := range super {
			if identity.Scheme == claimed.Scheme {
				allowed |= subtle.ConstantTimeCompare([]byte(identity.ID), []byte(claimed.ID))
			}
		}
		return allowed == 1
	}
}
